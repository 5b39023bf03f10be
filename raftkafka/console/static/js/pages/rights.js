// Users and access control lists.

import { button, card, field, head, pill } from "../components/parts.js";
import { del, get, post, segment } from "../api.js";
import { h, put } from "../dom.js";
import { Table } from "../components/table.js";
import { confirmByName, openDialog } from "../components/dialog.js";
import { keepFresh } from "../fresh.js";
import { say } from "../components/notice.js";
import { t } from "../i18n/texts.js";

const OPERATIONS = ["READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "CLUSTER_ACTION", "DESCRIBE_CONFIGS", "ALTER_CONFIGS", "IDEMPOTENT_WRITE", "ALL"];
const CLUSTER = "kafka-cluster";
const SUBJECT = "_schemas:"; // an ACL names a subject as a topic with this prefix

const isSubject = (row) => row.resource_type === "TOPIC" && row.resource_name.startsWith(SUBJECT);
const typeOf = (row) => (isSubject(row) ? "SUBJECT" : row.resource_type);
const nameOf = (row) => (isSubject(row) ? row.resource_name.slice(SUBJECT.length) : row.resource_name);

export async function open({ root, signal, title }) {
  title(t("nav.rights"));
  const users = new Table({ label: t("rights.users"), key: (row) => row.name, columns: userColumns(() => line.refresh()), sorted: { name: "name", down: false }, empty: t("rights.users.none"), short: true });
  const rights = new Table({ label: t("rights.rights"), key: (row) => JSON.stringify(row), columns: rightColumns(() => line.refresh()), sorted: { name: "principal", down: false }, empty: t("rights.none") });
  const note = h("span");
  const line = await keepFresh(signal, async () => {
    const [found, known] = await Promise.all([get("/rights", {}, signal), get("/users", {}, signal)]);
    rights.setRows(found.rights);
    users.setRows(known.users);
    put(note, found.enabled ? null : t("rights.disabled"));
  });
  const again = () => line.refresh();
  put(root, head(t("nav.rights")), line,
    card(t("rights.users"), users.element, { inside: false, actions: [button(t("rights.user.set"), () => setPassword(again), { kind: "small" })] }),
    card(t("rights.rights"), rights.element, { inside: false, note, actions: [button(t("rights.add"), () => addRight(again), { kind: "small" })] }));
}

function userColumns(again) {
  return [
    { name: "name", title: t("name"), width: "minmax(120px, 2fr)", show: (row) => row.name, sort: (row) => row.name },
    { name: "mechanisms", title: t("rights.mechanisms"), width: "minmax(120px, 3fr)", show: (row) => row.mechanisms.join(", ") },
    { name: "delete", title: "", width: "90px", show: (row) => button(t("delete"), () => confirmByName({
      title: t("rights.user.delete"), text: t("rights.user.delete.text"), name: row.name, label: t("rights.user.delete.type"), action: t("delete"),
      run: async () => {
        await del(`/users/${segment(row.name)}`);
        again();
      },
    }), { kind: "small" }) },
  ];
}

function rightColumns(again) {
  return [
    { name: "principal", title: t("rights.principal"), width: "minmax(120px, 2fr)", show: (row) => row.principal, sort: (row) => row.principal },
    { name: "permission", title: t("rights.permission"), width: "90px", show: (row) => pill(row.permission, row.permission === "DENY" ? "bad" : "good"), sort: (row) => row.permission },
    { name: "operation", title: t("rights.operation"), width: "minmax(90px, 160px)", show: (row) => row.operation, sort: (row) => row.operation },
    { name: "type", title: t("rights.resource"), width: "minmax(80px, 150px)", show: typeOf, sort: typeOf },
    { name: "resource", title: t("name"), width: "minmax(100px, 2fr)", show: (row) => (row.pattern_type === "PREFIXED" ? (nameOf(row) ? `${nameOf(row)}…` : "*") : nameOf(row)), sort: nameOf },
    { name: "host", title: t("rights.host"), width: "minmax(60px, 140px)", show: (row) => row.host, sort: (row) => row.host },
    { name: "remove", title: "", width: "90px", show: (row) => button(t("remove"), () => removeRight(row, again), { kind: "small" }) },
  ];
}

function removeRight(row, again) {
  const parts = [
    [t("rights.principal"), row.principal], [t("rights.permission"), row.permission], [t("rights.operation"), row.operation],
    [t("rights.resource"), typeOf(row)], [t("name"), nameOf(row) || "*"],
    [t("rights.pattern"), row.pattern_type === "PREFIXED" ? t("rights.prefixed") : t("rights.literal")], [t("rights.host"), row.host],
  ];
  const { dialog } = openDialog({
    title: t("rights.remove"),
    body: [
      h("p", {}, row.permission === "DENY" ? t("rights.remove.deny") : t("rights.remove.allow")),
      h("div", {}, parts.map(([label, value]) => h("div", {}, h("span.muted", {}, `${label}: `), h("code", {}, value)))),
    ],
    actions: [{ label: t("remove"), kind: "danger primary", run: async () => {
      await del("/rights", row);
      again();
    } }],
  });
  // Focus Cancel, so that a second Enter does not confirm.
  dialog.querySelector("footer button").focus();
}

function setPassword(again) {
  const name = field(t("name"), { required: true, autocomplete: "off" });
  const password = field(t("rights.password"), { type: "password", required: true, autocomplete: "new-password" });
  openDialog({ title: t("rights.user.set"), body: [name, password], actions: [{ label: t("save"), kind: "primary", run: async () => {
    await post("/users", { name: name.input.value, password: password.input.value });
    say(t("rights.user.done", { name: name.input.value }));
    again();
  } }] });
}

function addRight(again) {
  const user = field(t("rights.user"), { required: true, hint: t("rights.user.hint") });
  const permission = field(t("rights.permission"), { options: ["ALLOW", "DENY"].map((each) => [each, each]) });
  const operation = field(t("rights.operation"), { options: OPERATIONS.map((each) => [each, each]) });
  const name = field(t("name"), { mono: true, required: true, hint: t("rights.name.hint") });
  const type = field(t("rights.resource"), { options: ["TOPIC", "GROUP", "TRANSACTIONAL_ID", "SUBJECT", "CLUSTER"].map((each) => [each, each]), onchange: (event) => {
    const cluster = event.target.value === "CLUSTER";
    name.input.readOnly = cluster;
    if (cluster) name.input.value = CLUSTER;
  } });
  const pattern = field(t("rights.pattern"), { options: [["LITERAL", t("rights.literal")], ["PREFIXED", t("rights.prefixed")]] });
  const host = field(t("rights.host"), { value: "*", required: true });
  openDialog({ title: t("rights.add"), body: [h("div.fields", {}, user, permission, operation), h("div.fields", {}, type, name, pattern), host], actions: [{ label: t("rights.add.action"), kind: "primary", run: async () => {
    await post("/rights", {
      principal: `User:${user.input.value.replace(/^User:/, "")}`, permission: permission.input.value, operation: operation.input.value, resource_type: type.input.value,
      resource_name: name.input.value, pattern_type: pattern.input.value, host: host.input.value,
      ...(type.input.value !== "SUBJECT" ? {} : name.input.value === "*" ? { resource_type: "TOPIC", resource_name: SUBJECT, pattern_type: "PREFIXED" } : { resource_type: "TOPIC", resource_name: SUBJECT + name.input.value }),
    });
    again();
  } }] });
}
