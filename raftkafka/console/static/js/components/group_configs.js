// The settings of one group, as a card.

import { configColumns, editConfig } from "./configs.js";
import { get, patch, segment } from "../api.js";
import { Table } from "./table.js";
import { card } from "./parts.js";
import { h } from "../dom.js";
import { keepFresh } from "../fresh.js";
import { say } from "./notice.js";
import { t } from "../i18n/texts.js";

export async function groupConfigs(id, shared, signal) {
  // Settings for another type of group have no effect, so they appear only if they are set.
  const matters = ({ name, source }) => (shared ? /^(share|errors)\./ : /^consumer\./).test(name) || source === "DYNAMIC_GROUP_CONFIG";
  const path = `/groups/${segment(id)}/configs`;
  const table = new Table({ label: t("configs"), key: (row) => row.name, short: true, empty: t("group.configs.denied"), columns: configColumns((row) => editConfig(row, async (change) => {
    await patch(path, { ...change, shown: { [row.name]: row.value } });
    say(t("configs.saved", { name: row.name }));
    line.refresh();
  })) });
  const line = await keepFresh(signal, async () => table.setRows((await get(path, {}, signal)).configs.filter(matters)));
  return card(t("configs"), h("div", {}, line, table.element), { inside: false, note: shared ? null : t("group.configs.note") });
}
