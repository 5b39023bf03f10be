// Ranks the sections of the manual for a query with BM25, and lists the best one of each page.
// `SECTIONS` comes from search.py. `Stemmer` and `stopwords` come from Sphinx.

const SATURATION = 4; // k1 of BM25
const PAGE_SATURATION = 15; // A page mentions many things once, and repeats its subject.
const LENGTH_EFFECT = 0.6; // b of BM25
const HEADING_WEIGHT = 6;
const TITLE_WEIGHT = 1.5;
const PAIR_WEIGHT = 0.5;
const NAME_WEIGHT = 2; // for a setting, a metric or an error code that is the whole query, and more in a heading
const RESULTS_MAX = 20;
const EXCERPT_CHARS = 240;
// Kafka's users have two words for these things.
const SYNONYMS = new Map(Object.entries({ messag: "record", node: "broker", ssl: "tls", remov: "delet" }));
// Questions have these words, whatever they are about. A manual has few of them, so they would count as rare.
const FILLERS = new Set(
  `able although apache based best can certain correct correctly even get getting given happen happens issue issues just
  kafka like make must necessary need particular possible practice problem problems properly specific still though try
  trying unable understanding use using via want way will work working works`.split(/\s+/),
);
// These common words are part of the field's terms, as in "at most once" and "broker down".
const MEANINGFUL = new Set(["all", "down", "most", "not", "once", "same"]);
const IGNORED = new Set([...stopwords, ...FILLERS].filter((word) => !MEANINGFUL.has(word)));

const stemmer = new Stemmer();
const stems = new Map();

function stemOf(word) {
  if (!stems.has(word)) {
    const stem = stemmer.stemWord(word);
    stems.set(word, SYNONYMS.get(stem) ?? stem);
  }
  return stems.get(word);
}

// The stems of the words that matter, and each pair of neighbours among them. A pair finds a phrase, a dotted name, or
// an error in any of its spellings. A name such as MirrorMaker counts both whole and in parts. Kafka Connect gets a word
// of its own, because "kafka" is ignored.
function termsOf(text) {
  const spaced = text.replace(/\bkafka[ -]connect\b/gi, "connector").replace(/([a-z])([A-Z])/g, "$1 $2");
  const words = spaced.toLowerCase().match(/[\p{L}\p{N}]+(?:'\p{L}+)?/gu) ?? [];
  const singles = words.filter((word) => !IGNORED.has(word)).map(stemOf);
  const pairs = singles.slice(1).map((stem, index) => `${singles[index]} ${stem}`);
  const unsplit = (text.match(/\b[A-Za-z]*[a-z][A-Z][A-Za-z]*/g) ?? []).map((word) => stemOf(word.toLowerCase()));
  return [...singles, ...pairs, ...unsplit];
}

// How often a section has each wanted term, in its text and, with weights, in its heading and page title.
function countsOf(section, wanted) {
  const counts = { text: new Map(), headings: new Map(), length: section.text.length };
  const add = (found, text, weight) => {
    for (const term of termsOf(text)) {
      if (wanted.has(term)) found.set(term, (found.get(term) ?? 0) + weight);
    }
  };
  add(counts.text, section.text, 1);
  add(counts.headings, section.heading, HEADING_WEIGHT);
  add(counts.headings, section.title, TITLE_WEIGHT);
  return counts;
}

function sumOf(parts) {
  const sum = { text: new Map(), headings: new Map(), length: 0 };
  for (const part of parts) {
    sum.length += part.length;
    for (const field of ["text", "headings"]) {
      for (const [term, count] of part[field]) sum[field].set(term, (sum[field].get(term) ?? 0) + count);
    }
  }
  return sum;
}

// A function that scores counts. `rarities` has the weight of each term.
function scorerOf(all, rarities, saturation) {
  const meanLength = sumOf(all).length / all.length;
  return (counts) => {
    const dilution = 1 - LENGTH_EFFECT + (LENGTH_EFFECT * counts.length) / meanLength;
    let score = 0;
    for (const [term, rarity] of rarities) {
      const count = (counts.text.get(term) ?? 0) / dilution + (counts.headings.get(term) ?? 0);
      score += (rarity * count) / (count + saturation);
    }
    return score;
  };
}

// The root of the inverse document frequency: the rarest word of a question is often there by chance.
function rarityOf(term, all) {
  const having = all.filter((counts) => counts.text.has(term) || counts.headings.has(term)).length;
  const rarity = Math.sqrt(Math.log(1 + (all.length - having + 0.5) / (having + 0.5)));
  return term.includes(" ") ? PAIR_WEIGHT * rarity : rarity;
}

// The best section of each page that matches, best first.
function search(query) {
  if (termsOf(query).length === 0) IGNORED.clear(); // as for "best practices"
  const wanted = new Set(termsOf(query));
  const sections = SECTIONS.map((section) => ({ ...section, counts: countsOf(section, wanted) }));
  const ofSections = sections.map((section) => section.counts);
  const pages = [...Map.groupBy(sections, (section) => section.page).values()];
  const ofPages = pages.map((page) => sumOf(page.map((section) => section.counts)));
  const rarities = new Map([...wanted].map((term) => [term, rarityOf(term, ofSections)]));
  const scoreSection = scorerOf(ofSections, rarities, SATURATION);
  const scorePage = scorerOf(ofPages, rarities, PAGE_SATURATION);
  const name = query.match(/^\s*(\w+[._][\w.]+)\s*$/)?.[1];
  const has = (text) => (name && text.includes(name) ? NAME_WEIGHT : 0);
  const scoreOf = ({ heading, text, counts }) =>
    (1 + (heading === name ? 4 : 2) * has(heading) + has(text)) * scoreSection(counts);
  const found = pages.map((page, index) => {
    const best = page.reduce((one, other) => (scoreOf(other) > scoreOf(one) ? other : one));
    // A section is more likely the answer if its whole page is about the subject.
    return { ...best, score: best.weight * (scoreOf(best) + scorePage(ofPages[index])) };
  });
  return found.filter(({ score }) => score > 0).sort((one, other) => other.score - one.score);
}

// The text from the sentence that has the most terms of the query.
function excerptOf(text, query) {
  const wanted = new Set(termsOf(query));
  const sentences = text.split(/(?<=[.?]) /);
  const hits = sentences.map((sentence) => new Set(termsOf(sentence).filter((term) => wanted.has(term))).size);
  const rest = sentences.slice(hits.indexOf(Math.max(...hits))).join(" ");
  return rest.length > EXCERPT_CHARS ? `${rest.slice(0, EXCERPT_CHARS)}…` : rest;
}

function element(name, properties, ...children) {
  const made = Object.assign(document.createElement(name), properties);
  made.append(...children);
  return made;
}

function show(query) {
  const found = search(query).slice(0, RESULTS_MAX);
  for (const box of document.querySelectorAll('input[name="q"]')) box.value = query;
  document.querySelector("#search-summary").textContent = found.length
    ? `The best pages for "${query}":`
    : "Nothing was found. Type a question, the name of a setting, or the text of an error.";
  for (const { page, anchor, title, heading, text } of found) {
    const link = element("a", { href: `${page}#${anchor}` }, heading === title ? title : `${title} › ${heading}`);
    document.querySelector("ul.search").append(element("li", {}, link, element("p", {}, excerptOf(text, query))));
  }
}

show(new URLSearchParams(location.search).get("q") ?? "");
