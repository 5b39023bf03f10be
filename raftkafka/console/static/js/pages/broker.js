// One broker: its log directories and its settings.

import { brokerState, card, countTile, head, meter, searchField, sizeTile } from "../components/parts.js";
import { h, put } from "../dom.js";
import { Table } from "../components/table.js";
import { bytes } from "../format.js";
import { configColumns } from "../components/configs.js";
import { get, segment } from "../api.js";
import { keepFresh } from "../fresh.js";
import { rememberAlso } from "../router.js";
import { stateOf } from "./overview.js";
import { t } from "../i18n/texts.js";

const ID_MAX = 2 ** 31 - 1;

export async function open({ root, params, query, signal, title }) {
  const { id } = params;
  title(t("broker.title", { id }));
  if (!/^\d+$/.test(id) || Number(id) > ID_MAX) throw new Error(t("broker.missing", { id }));
  const state = h("span");
  const tiles = h("div.tiles");
  const address = h("p.muted.mono");
  const dirs = new Table({ label: t("log_dirs"), key: (row) => row.path, columns: dirColumns(), short: true, empty: t("broker.silent") });
  const configs = new Table({ label: t("configs"), key: (row) => row.name, columns: configColumns() });
  let all = [];
  let search = query.search ?? "";
  function showConfigs() {
    put(configs.nothing, all.length ? t("list.no_match", { search }) : t("broker.configs.none"));
    configs.setRows(all.filter(({ name, value }) => `${name}=${value}`.toLowerCase().includes(search.toLowerCase())));
  }
  const line = await keepFresh(signal, async () => {
    const broker = await get(`/brokers/${segment(id)}`, {}, signal);
    put(state, brokerState(stateOf(broker)));
    put(address, `${broker.host}:${broker.port}${broker.rack ? ` · ${t("rack")} ${broker.rack}` : ""}`);
    put(tiles, countTile(t("leaders"), broker.leaders), countTile(t("replicas"), broker.replicas), sizeTile(t("size"), broker.size_bytes));
    dirs.setRows(broker.log_dirs ?? []);
    all = broker.configs ?? [];
    showConfigs();
  });
  put(root, head(t("broker.title", { id }), { trail: [[t("nav.brokers"), "/brokers"]], actions: [state] }), line, address, tiles,
    card(t("log_dirs"), dirs.element, { inside: false }),
    card(t("configs"), configs.element, { inside: false, actions: [searchField(t("configs.search"), (text) => {
      if (signal.aborted) return;
      search = text.trim();
      rememberAlso({ search });
      showConfigs();
    }, { value: search })] }));
}

function dirColumns() {
  const whole = (row) => row.size_bytes + row.free_bytes;
  return [
    { name: "path", title: t("path"), width: "minmax(120px, 2fr)", mono: true, show: (row) => row.path },
    { name: "used", title: t("used"), right: true, width: "90px", show: (row) => bytes(row.error ? null : row.size_bytes) },
    { name: "free", title: t("free"), right: true, width: "90px", show: (row) => bytes(row.free_bytes) },
    { name: "share", title: t("share"), show: (row) => (row.free_bytes === null ? "–" : meter(row.size_bytes, whole(row), { label: t("share.of", { used: bytes(row.size_bytes), whole: bytes(whole(row)) }) })) },
    { name: "error", title: t("state"), width: "minmax(60px, 1fr)", show: (row) => (row.error ? h("span.bad", { title: row.error }, row.error) : h("span.good", {}, t("fine"))) },
  ];
}
