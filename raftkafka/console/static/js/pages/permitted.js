// The overview for a user who may not describe the cluster: the topics and groups that she may see.

import { card, groupPath, head, topicLink } from "../components/parts.js";
import { h, put } from "../dom.js";
import { number, short } from "../format.js";
import { Table } from "../components/table.js";
import { allTopics } from "./topics.js";
import { get } from "../api.js";
import { groupState } from "./groups.js";
import { keepFresh } from "../fresh.js";
import { t } from "../i18n/texts.js";

export async function open({ root, signal }) {
  const topics = new Table({ label: t("nav.topics"), key: (row) => row.name, short: true, empty: t("permitted.no_topics"), columns: [
    { name: "name", title: t("topic"), width: "minmax(120px, 2fr)", show: (row) => topicLink(row.name), sort: (row) => row.name },
    { name: "partitions", title: t("partitions"), right: true, show: (row) => number(row.partitions), sort: (row) => row.partitions },
    { name: "records", title: t("records"), right: true, show: (row) => short(row.records), sort: (row) => row.records ?? -1 },
  ] });
  const groups = new Table({ label: t("nav.groups"), key: (row) => row.id, short: true, empty: t("permitted.no_groups"), columns: [
    { name: "id", title: t("group"), width: "minmax(120px, 2fr)", show: (row) => h("a", { href: groupPath(row.id) }, row.id), sort: (row) => row.id },
    { name: "state", title: t("state"), show: (row) => groupState(row.state), sort: (row) => row.state },
    { name: "lag", title: t("lag"), right: true, show: (row) => number(row.total_lag), sort: (row) => row.total_lag ?? -1 },
  ] });
  const line = await keepFresh(signal, async () => {
    const [listed, found] = await Promise.all([allTopics({}, signal), get("/groups", {}, signal)]);
    topics.setRows(listed.topics);
    groups.setRows(found.groups);
  });
  put(root, head(t("nav.overview")), line, h("p.muted", {}, t("permitted.text")), h("div.columns", {},
    card(t("nav.topics"), topics.element, { inside: false }),
    card(t("nav.groups"), groups.element, { inside: false })));
}
