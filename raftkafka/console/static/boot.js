// Runs before the first paint, to avoid a flash of the wrong theme or language.
(() => {
  // biome-ignore lint/suspicious/noRedundantUseStrict: this file is a classic script, not a module.
  "use strict";
  const root = document.documentElement;
  let theme = null;
  let language = null;
  try {
    theme = localStorage.getItem("raftkafka.theme");
    language = localStorage.getItem("raftkafka.language");
  } catch {
    // Storage may be blocked: fall back to the browser's preferences.
  }
  if (theme === "light" || theme === "dark") root.dataset.theme = theme;
  const spoken = (navigator.languages || []).map((each) => each.slice(0, 2).toLowerCase());
  root.lang = [language, ...spoken].find((each) => each === "en" || each === "ko") || "en";
})();
