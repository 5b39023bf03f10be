// Users and access control lists.

import { button, field, filled, head, pill } from "../components/parts.js";
import { del, get, post } from "../api.js";
import { deleteUser, setPassword } from "../components/users.js";
import { h, put } from "../dom.js";
import { distinct } from "../components/names.js";
import { openDialog } from "../components/dialog.js";
import { pagedList } from "../components/list.js";
import { t } from "../i18n/texts.js";

const OPERATIONS = ["READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "CLUSTER_ACTION", "DESCRIBE_CONFIGS", "ALTER_CONFIGS", "IDEMPOTENT_WRITE", "ALL"];
const CLUSTER = "kafka-cluster";
const SUBJECT = "_schemas:"; // an ACL names a subject as a topic with this prefix

const isSubject = (row) => row.resource_type === "TOPIC" && row.resource_name.startsWith(SUBJECT);
const typeOf = (row) => (isSubject(row) ? "SUBJECT" : row.resource_type);
const nameOf = (row) => distinct(isSubject(row) ? row.resource_name.slice(SUBJECT.length) : row.resource_name);

export async function open({ root, signal, title }) {
  title(t("nav.rights"));
  const note = h("p.muted", { hidden: true }, t("rights.disabled"));
  const again = () => {
    users.refresh();
    rights.refresh();
  };
  const [users, rights] = await Promise.all([
    pagedList(signal, {
      title: t("rights.users"), prefix: "users_", search: t("rights.users.search"), rows: "users", load: (query) => get("/users", query, signal),
      table: { key: (row) => row.name, columns: userColumns(again), sorted: { name: "name", down: false }, empty: t("rights.users.none"), short: true },
      actions: [button(t("rights.user.set"), () => setPassword(again), { kind: "small" })],
    }),
    pagedList(signal, {
      title: t("rights.rights"), search: t("rights.search"), rows: "rights", load: (query) => get("/rights", query, signal),
      table: { key: (row) => JSON.stringify(row), columns: rightColumns(again), sorted: { name: "principal", down: false }, empty: t("rights.none") },
      actions: [button(t("rights.add"), () => addRight(again), { kind: "small" })],
      onAnswer: ({ enabled }) => {
        note.hidden = enabled;
      },
    }),
  ]);
  put(root, head(t("nav.rights")), note, users.element, rights.element);
}

function userColumns(again) {
  return [
    { name: "name", title: t("name"), width: "minmax(120px, 2fr)", show: (row) => distinct(row.name), sort: true },
    { name: "mechanisms", title: t("rights.mechanisms"), width: "minmax(120px, 3fr)", show: (row) => row.mechanisms.join(", ") },
    { name: "delete", title: "", width: "90px", show: (row) => button(t("delete"), () => deleteUser(row.name, again), { kind: "small" }) },
  ];
}

function rightColumns(again) {
  return [
    { name: "principal", title: t("rights.principal"), width: "minmax(120px, 2fr)", show: (row) => distinct(row.principal), sort: true },
    { name: "permission", title: t("rights.permission"), width: "90px", show: (row) => pill(row.permission, row.permission === "DENY" ? "bad" : "good"), sort: true },
    { name: "operation", title: t("rights.operation"), width: "minmax(90px, 160px)", show: (row) => row.operation, sort: true },
    { name: "resource_type", title: t("rights.resource"), width: "minmax(80px, 150px)", show: typeOf, sort: true },
    { name: "resource_name", title: t("name"), width: "minmax(100px, 2fr)", show: (row) => (row.pattern_type === "PREFIXED" ? (nameOf(row) ? `${nameOf(row)}…` : "*") : nameOf(row)), sort: true },
    { name: "host", title: t("rights.host"), width: "minmax(60px, 140px)", show: (row) => row.host, sort: true },
    { name: "remove", title: "", width: "90px", show: (row) => button(t("remove"), () => removeRight(row, again), { kind: "small" }) },
  ];
}

function removeRight(row, again) {
  const parts = [
    [t("rights.principal"), distinct(row.principal)], [t("rights.permission"), row.permission], [t("rights.operation"), row.operation],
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

function addRight(again) {
  const user = field(t("rights.user"), { required: true, hint: t("rights.user.hint") });
  const permission = field(t("rights.permission"), { options: ["ALLOW", "DENY"].map((each) => [each, each]) });
  const operation = field(t("rights.operation"), { options: OPERATIONS.map((each) => [each, each]) });
  const name = field(t("name"), { mono: true, required: true, hint: t("rights.name.hint") });
  const pattern = field(t("rights.pattern"), { options: [["LITERAL", t("rights.literal")], ["PREFIXED", t("rights.prefixed")]] });
  let typed = ""; // the name that CLUSTER has replaced
  const type = field(t("rights.resource"), { options: ["TOPIC", "GROUP", "TRANSACTIONAL_ID", "SUBJECT", "CLUSTER"].map((each) => [each, each]), onchange: () => {
    const isCluster = type.input.value === "CLUSTER";
    if (!name.input.readOnly) typed = name.input.value;
    name.input.value = isCluster ? CLUSTER : typed;
    name.input.readOnly = isCluster;
    pattern.input.disabled = isCluster;
    if (isCluster) pattern.input.value = "LITERAL";
  } });
  const host = field(t("rights.host"), { value: "*", required: true });
  openDialog({ title: t("rights.add"), body: [h("div.fields", {}, user, permission, operation), h("div.fields", {}, type, name, pattern), host], actions: [{ label: t("rights.add.action"), kind: "primary", run: async () => {
    const who = filled(user).replace(/^user\s*:\s*/i, "");
    if (who === "") throw new Error(t("field.empty", { label: t("rights.user") }));
    await post("/rights", { principal: `User:${who}`, permission: permission.input.value, operation: operation.input.value, host: filled(host), ...resource(type.input.value, filled(name), pattern.input.value) });
    again();
  } }] });
}

/** Throws for a prefix with a `*`, which would be an ordinary character there. */
function resource(type, name, pattern) {
  if (type === "SUBJECT" && name === "*") return { resource_type: "TOPIC", resource_name: SUBJECT, pattern_type: "PREFIXED" };
  if (pattern === "PREFIXED" && name.endsWith("*")) throw new Error(t("rights.prefix.star"));
  return type === "SUBJECT" ? { resource_type: "TOPIC", resource_name: SUBJECT + name, pattern_type: pattern } : { resource_type: type, resource_name: name, pattern_type: pattern };
}
