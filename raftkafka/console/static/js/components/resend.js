// Copies a message to the clipboard, or writes it again to the same or another topic.

import { field } from "./parts.js";
import { h } from "../dom.js";
import { openDialog } from "./dialog.js";
import { post, segment } from "../api.js";
import { say } from "./notice.js";
import { t } from "../i18n/texts.js";

/** `dialog` is the open modal: text outside it cannot be selected. */
export async function copy(text, dialog) {
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    // Browsers have no clipboard for pages that come over plain HTTP from another host.
    const area = h("textarea.sr", { value: text });
    dialog.append(area);
    area.select();
    const copied = document.execCommand("copy");
    area.remove();
    if (!copied) throw new Error(t("copy.refused"));
  }
}

/** The node copies the bytes, so nothing gets lost on the way through the browser. */
export function resend(topic, { partition, offset }, onDone) {
  const target = field(t("resend.topic"), { value: topic, mono: true, required: true, list: "message-topics" });
  openDialog({
    title: t("resend.title"),
    body: [h("p", {}, t("resend.text", { topic, partition, offset })), target],
    actions: [{ label: t("resend.run"), kind: "primary", run: async () => {
      const name = target.input.value.trim();
      const placed = await post(`/topics/${segment(topic)}/partitions/${partition}/messages/${offset}/resend`, { topic: name });
      onDone();
      say(t("resend.done", { ...placed, topic: name }));
    } }],
  });
}
