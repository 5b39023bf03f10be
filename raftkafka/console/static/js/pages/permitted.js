// The overview for a user who may not describe the cluster: the topics and groups that she may see.

import { groupPath, head, topicLink } from "../components/parts.js";
import { h, put } from "../dom.js";
import { number, short } from "../format.js";
import { get } from "../api.js";
import { groupState } from "./groups.js";
import { pagedList } from "../components/list.js";
import { t } from "../i18n/texts.js";

export async function open({ root, signal }) {
  const list = (name, title, table) => pagedList(signal, { title, search: t(`permitted.search.${name}`), prefix: `${name}_`, load: (asked) => get(`/${name}`, asked, signal), rows: name, table: { short: true, ...table } });
  const lists = await Promise.all([
    list("topics", t("nav.topics"), { key: (row) => row.name, sorted: { name: "name", down: false }, empty: t("permitted.no_topics"), columns: [
      { name: "name", title: t("topic"), width: "minmax(120px, 2fr)", show: (row) => topicLink(row.name), sort: true },
      { name: "partitions", title: t("partitions"), right: true, show: (row) => number(row.partitions), sort: true },
      { name: "records", title: t("records"), right: true, show: (row) => short(row.records), sort: true },
    ] }),
    list("groups", t("nav.groups"), { key: (row) => row.id, empty: t("permitted.no_groups"), columns: [
      { name: "id", title: t("group"), width: "minmax(120px, 2fr)", show: (row) => h("a", { href: groupPath(row.id) }, row.id), sort: true },
      { name: "state", title: t("state"), show: (row) => groupState(row.state), sort: true },
      { name: "lag", title: t("lag"), right: true, show: (row) => number(row.total_lag), sort: true },
    ] }),
  ]);
  put(root, head(t("nav.overview")), h("p.muted", {}, t("permitted.text")), h("div.columns", {}, lists.map(({ element }) => element)));
}
