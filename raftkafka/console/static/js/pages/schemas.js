// The schema registry: its subjects, one subject with its versions and their differences, or one schema by its id.

import { button, card, countTile, field, head, searchField, subjectPath, tile } from "../components/parts.js";
import { get, segment, session } from "../api.js";
import { differences, formatName, formatPill, schemaView } from "../components/schema.js";
import { go, remember } from "../router.js";
import { h, put } from "../dom.js";
import { Table } from "../components/table.js";
import { keepFresh } from "../fresh.js";
import { number } from "../format.js";
import { problem, sayProblem } from "../components/notice.js";
import { registerSchema } from "../components/register.js";
import { t } from "../i18n/texts.js";

const PAGE = 5_000;
const FRESH = { every_ms: 15_000, touches: () => false };
const trail = () => [[t("nav.schemas"), "/schemas"]];

const isNumber = (text) => /^\d{1,10}$/.test(text) && Number(text) < 2 ** 31;

export const open = (view) => (view.params.subject ? openSubject : view.params.id ? openId : openList)(view);

/** Holds all names, and loads the details of the rows in sight. */
async function openList({ root, query, signal, title }) {
  title(t("nav.schemas"));
  const table = new Table({ label: t("schemas.subjects"), key: (row) => row.name, onOpen: (row) => go(`/schemas/${segment(row.name)}`), complete: (row) => get("/schemas/subject", { subject: row.name }, signal), columns: [
    { name: "name", title: t("schemas.subject"), width: "minmax(150px, 3fr)", show: (row) => h("a", { href: subjectPath(row.name) }, row.name) },
    { name: "format", title: t("export.format"), width: "110px", show: (row) => (row.format ? formatPill(row.format) : "–") },
    { name: "version", title: t("schemas.latest"), right: true, width: "100px", show: (row) => number(row.versions?.at(-1)) },
    { name: "compatibility", title: t("schemas.compatibility"), width: "minmax(120px, 1fr)", show: (row) => row.compatibility ?? "–" },
  ] });
  const search = searchField(t("schemas.search"), () => {
    if (signal.aborted) return;
    remember({ search: search.value });
    show();
  }, { value: query.search ?? "" });
  const note = h("span", { role: "status" });
  let rows = new Map();
  function show() {
    const wanted = search.value.trim().toLowerCase();
    const found = [...rows.values()].filter(({ name }) => name.toLowerCase().includes(wanted));
    put(table.nothing, rows.size ? t("list.no_match", { search: search.value.trim() }) : t("schemas.none"), session.login_required ? h("p", {}, t("schemas.rights")) : null);
    put(note, `${number(found.length)} / ${number(rows.size)}`);
    table.setRows(found);
  }
  const list = card(t("schemas.subjects"), table.element, { inside: false, note, actions: [search] });
  const off = card(t("schemas.off"), h("div.stack", {}, h("p", {}, t("schemas.off.own")), h("pre.payload", {}, "schema.registry.listener=HTTP://HOST:8081"), h("pre.payload", {}, "schema.registry.url=URL"),
    h("p", {}, t("schemas.off.local")), h("pre.payload", {}, "rk up --schema-registry")));
  const register = button(t("register.action"), () => registerSchema(), { kind: "primary", "data-key": "n" });
  const line = await keepFresh(signal, async () => {
    const fresh = new Map();
    // An outside registry may have a limit of its own, so only a page without a new name is the last.
    for (let offset = 0, known = -1; fresh.size > known;) {
      known = fresh.size;
      const { enabled, subjects } = await get("/schemas", { offset, limit: PAGE }, signal);
      offset += subjects.length;
      for (const name of subjects) fresh.set(name, { ...rows.get(name), name });
      [list.hidden, register.hidden, off.hidden] = [!enabled, !enabled, enabled];
    }
    rows = fresh;
    show();
  }, FRESH);
  put(root, head(t("nav.schemas"), { actions: [register] }), line, list, off);
}

/** Until the user chooses a version, the page shows whichever is the latest. */
async function openSubject({ root, params: { subject }, query, signal, title }) {
  title(subject);
  const describe = () => get("/schemas/subject", { subject }, signal);
  const load = (version) => (isNumber(version) && version > 0 ? get("/schemas/version", { subject, version }, signal) : Promise.reject(new Error(t("schemas.bad_version", { version }))));
  let versions = [];
  let chosen = { version: query.version || null, against: query.against || null };
  const onchange = () => choose(shown.input.value, against.input.value);
  const shown = field(t("schemas.version"), { options: [], onchange });
  const against = field(t("schemas.against"), { options: [], onchange });
  const [tiles, failure, content] = [h("div.tiles"), h("div.maybe"), h("div")];
  const table = new Table({ label: t("schemas.versions"), key: (row) => row.version, complete: async (row) => ({ id: (await load(row.version)).id }), onOpen: (row) => choose(row.version, null), columns: [
    { name: "version", title: t("schemas.version"), right: true, width: "56px", show: (row) => String(row.version) },
    { name: "id", title: "ID", right: true, width: "76px", show: (row) => String(row.id ?? "–") },
    { name: "changes", title: "", right: true, show: (row) => row.previous && h("button.button.small", { type: "button", onclick: () => choose(row.version, row.previous) }, t("schemas.changes")) },
  ] });

  /** An address may name a deleted version, which the list lacks. */
  function offer() {
    const all = [...new Set([...versions, chosen.version, chosen.against].filter(Boolean).map(String))].sort((one, other) => other - one);
    const options = (value) => all.map((each) => h("option", { value: each, selected: each === String(value) }, each));
    put(shown.input, options(chosen.version ?? versions.at(-1)));
    put(against.input, h("option", { value: "" }, "–"), options(chosen.against));
  }

  let asked = null;
  /** After a failure, the fields name the schema that is still on screen. */
  async function show(wanted) {
    asked = wanted;
    const outcome = await Promise.all([load(wanted.version ?? versions.at(-1)), wanted.against && load(wanted.against)])
      .then(([after, before]) => ({ view: before ? differences(before, after) : schemaView(after) }), (error) => ({ error }));
    if (signal.aborted || asked !== wanted) return false;
    put(failure, outcome.error && problem(outcome.error));
    if (outcome.view) {
      chosen = wanted;
      put(content, outcome.view);
    }
    offer();
    return !outcome.error;
  }

  async function choose(version, other) {
    if (await show({ version, against: other || null })) remember(chosen);
  }

  const line = await keepFresh(signal, async () => {
    const { versions: now, format, compatibility } = await describe();
    put(tiles, tile(t("export.format"), formatName(format ?? "–")), countTile(t("schemas.latest"), now.at(-1)), tile(t("schemas.compatibility"), compatibility ?? "–"));
    if (now.join() === versions.join()) return;
    versions = now;
    table.setRows(versions.map((version, index) => ({ version, previous: versions[index - 1] })).reverse());
    await show(chosen);
  }, FRESH);
  const newVersion = async () => {
    registerSchema(subject, await load((await describe()).versions.at(-1)));
    line.refresh();
  };
  const register = button(t("register.version"), () => newVersion().catch((error) => signal.aborted || sayProblem(error)), { kind: "primary", "data-key": "n" });
  put(root, head(subject, { trail: trail(), actions: [register] }), line, tiles,
    h("div.subject", {}, card(t("schemas.versions"), table.element, { inside: false }), card(t("schemas.schema"), h("div.stack", {}, failure, content), { actions: [shown, against] })));
}

async function openId({ root, params: { id }, signal, title }) {
  title(t("schemas.numbered", { id }));
  if (!isNumber(id)) throw Object.assign(new Error(t("schemas.bad_id", { id })), { code: "INVALID_REQUEST" });
  const schema = await get("/schemas/id", { schema_id: id }, signal);
  const table = new Table({ label: t("schemas.subjects"), key: (row) => `${row.version} ${row.subject}`, short: true, columns: [
    { name: "subject", title: t("schemas.subject"), show: (row) => h("a", { href: subjectPath(row.subject, row.version) }, row.subject) },
    { name: "version", title: t("schemas.version"), right: true, width: "56px", show: (row) => String(row.version) },
  ] });
  table.setRows(schema.versions);
  put(root, head(t("schemas.numbered", { id }), { trail: trail() }), h("div.subject", {}, card(t("schemas.subjects"), table.element, { inside: false }), card(t("schemas.schema"), schemaView(schema))));
}
