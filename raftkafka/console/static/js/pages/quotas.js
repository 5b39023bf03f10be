// The client quotas, by user, client id and IP address.

import { bytesRate, number } from "../format.js";
import { head, rich } from "../components/parts.js";
import { h, put } from "../dom.js";
import { distinct } from "../components/names.js";
import { get } from "../api.js";
import { pagedList } from "../components/list.js";
import { t } from "../i18n/texts.js";

const ENTITIES = ["user", "client-id", "ip"];
const exact = (value) => (value < 1 ? String(value) : number(value)); // `number` would round 0.0004 to 0
const perSecond = (value) => `${exact(value)}/s`;
const LIMITS = {
  producer_byte_rate: bytesRate,
  consumer_byte_rate: bytesRate,
  request_percentage: (value) => `${exact(value)}%`,
  controller_mutation_rate: perSecond,
  connection_creation_rate: perSecond,
};

export async function open({ root, signal, title }) {
  title(t("nav.quotas"));
  const list = await pagedList(signal, {
    title: t("quotas.list"), search: t("quotas.search"), rows: "quotas", load: (query) => get("/quotas", query, signal),
    table: { label: t("nav.quotas"), key: (row) => JSON.stringify(row.entity), columns: [...ENTITIES.map(entityColumn), ...Object.entries(LIMITS).map(limitColumn)], sorted: { name: "user", down: false }, empty: t("quotas.none") },
    fresh: { every_ms: 15_000, touches: () => false },
  });
  put(root, head(t("nav.quotas")), h("p.muted", {}, rich(t("quotas.text"))), list.element);
}

function entityColumn(type) {
  const nameIn = (row) => row.entity.find((each) => each.type === type)?.name;
  const show = (row) => (nameIn(row) === null ? h("i.muted", {}, t("source.default")) : distinct(nameIn(row) ?? "–"));
  return { name: type, title: t(`quotas.entity.${type}`), width: "minmax(80px, 1.4fr)", show, sort: true };
}

function limitColumn([name, show]) {
  return { name, title: t(`quotas.limit.${name}`), right: true, show: (row) => (name in row.limits ? h("span", { title: `${name}=${row.limits[name]}` }, show(row.limits[name])) : "–"), sort: true };
}
