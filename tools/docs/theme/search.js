// Searches the manual's sections with lunr. This is not a module, because a page from file:// may not load modules.
"use strict";

/** @typedef {{url: string, page: string, label: string, title: string, paragraphs: string[]}} Section */

(() => {
  /** @type {{lunr: any, sections: Section[]}} */
  const {lunr, sections} = /** @type {any} */ (globalThis);

  const RESULTS_MAX = 30;
  const EXCERPT_CHARACTERS = 280;
  const WORD = /[\p{L}\p{N}]+/gu;
  // The words that phrase a question. lunr's own list would also drop "will", "since" and "get", which mean something here.
  const STOP_WORDS = new Set(
    `a an and are as at be by can configure could do does enable for from happen happens has have how i if in is it its me my need of on or s should
     t that the there this to use we what when where which who why with you your`.split(/\s+/),
  );
  // Most readers look for today's product, and not for its source or its past.
  const FOR_FEW_READERS = /^(docs\/internals|src|bench|CHANGELOG|CONTRIBUTING)/;
  // The stemmer does not know these abbreviations.
  const LONG_FORMS = new Map([
    ["max", "maximum"],
    ["min", "minimum"],
    ["config", "configuration"],
    ["cert", "certificate"],
  ]);

  /** @type {Map<string, string>} */
  const knownStems = new Map();

  /** @param {string} word */
  function spellOut(word) {
    return LONG_FORMS.get(word.toLowerCase()) ?? word.toLowerCase();
  }

  /** @param {string} word */
  function stemOf(word) {
    if (!knownStems.has(word)) knownStems.set(word, lunr.stemmer(new lunr.Token(spellOut(word))).toString());
    return knownStems.get(word) ?? word;
  }

  /** @param {string} text */
  function stemsIn(text) {
    return (text.toLowerCase().match(WORD) ?? []).filter(word => !STOP_WORDS.has(word)).map(stemOf);
  }

  /**
   * Returns the name with which a table's row begins, such as "retention-bytes" or "no_group".
   * @param {string} paragraph
   */
  function nameInRow(paragraph) {
    return paragraph.includes(" · ") ? paragraph.match(/^-*(\w+[_-][\w-]+)/)?.[1] : undefined;
  }

  function buildIndex() {
    const builder = new lunr.Builder();
    builder.field("title", {boost: 3});
    builder.field("page", {boost: 2});
    builder.field("text");
    builder.b(0.4); // A long table of options is no worse an answer than a short section.
    sections.forEach(({title, page, label, paragraphs}, id) =>
      builder.add({
        id,
        title: stemsIn(title),
        page: [...new Set(stemsIn(`${page} ${label}`))],
        text: stemsIn(paragraphs.join(" ")),
      }),
    );
    return builder.build();
  }

  /**
   * Returns the stems to look for. A word that the manual does not have may be unfinished, or have a typing error.
   * @param {string} question
   * @returns {string[]}
   */
  function chooseStems(question) {
    /** @type {(clause: object) => string[]} */
    const expand = clause => index.tokenSet.intersect(lunr.TokenSet.fromClause(clause)).toArray();
    const stems = stemsIn(question).flatMap(stem => {
      if (stem in index.invertedIndex) return [stem];
      const longer = expand({term: `${stem}*`});
      return longer.length > 0 || stem.length < 5 ? longer : expand({term: stem, editDistance: 1});
    });
    return [...new Set(stems)];
  }

  /**
   * Returns the matching sections, the best first.
   * @param {string} question
   * @param {string[]} stems
   */
  function findSections(question, stems) {
    if (stems.length === 0) return [];
    /** @type {{ref: string, score: number, matchData: {metadata: object}}[]} */
    const matches = index.query((/** @type {any} */ query) => query.term(stems, {usePipeline: false}));
    const phrase = question.toLowerCase();
    const ranked = matches.map(({ref, score, matchData}) => {
      const section = sections[Number(ref)];
      const shareOfWords = Object.keys(matchData.metadata).length / stems.length;
      const hasPhrase = [section.title, ...section.paragraphs].some(text => text.toLowerCase().includes(phrase));
      const hasOwnRow = section.paragraphs.some(text => nameInRow(text) === phrase.replace(/^--/, ""));
      let weight = FOR_FEW_READERS.test(section.url) ? 0.3 : 1;
      if (hasPhrase) weight *= 3;
      if (hasOwnRow) weight *= 3;
      return {section, rank: score * shareOfWords * weight};
    });
    return ranked.sort((a, b) => b.rank - a.rank).map(({section}) => section);
  }

  /**
   * Shows a part of the paragraph that has most of the words, and marks them.
   * @param {Section} section
   * @param {string[]} stems
   */
  function makeExcerpt(section, stems) {
    const counts = section.paragraphs.map(text => new Set(stemsIn(text).filter(stem => stems.includes(stem))).size);
    const paragraph = section.paragraphs[counts.indexOf(Math.max(...counts))] ?? "";
    const firstMatch = [...paragraph.matchAll(WORD)].find(word => stems.includes(stemOf(word[0])))?.index ?? 0;
    const start = paragraph.lastIndexOf(" ", firstMatch - EXCERPT_CHARACTERS / 2) + 1;
    const end = `${paragraph} `.indexOf(" ", Math.min(start + EXCERPT_CHARACTERS, paragraph.length));

    const excerpt = makeElement("p", start > 0 ? "… " : "");
    for (const part of paragraph.slice(start, end).split(new RegExp(`(${WORD.source})`, "u"))) {
      excerpt.append(stems.includes(stemOf(part)) ? makeElement("mark", part) : part);
    }
    if (end < paragraph.length) excerpt.append(" …");
    return excerpt;
  }

  /**
   * @param {string} tag
   * @param {...(string | Node)} children
   */
  function makeElement(tag, ...children) {
    const element = document.createElement(tag);
    element.append(...children);
    return element;
  }

  /** @param {string} question */
  function showResults(question) {
    const stems = chooseStems(question);
    const found = findSections(question, stems).slice(0, RESULTS_MAX);
    const items = found.map(section => {
      const link = makeElement("a", section.title);
      link.setAttribute("href", section.url);
      const page = makeElement("small", section.page === section.title ? "" : section.page);
      return makeElement("li", link, page, makeExcerpt(section, stems));
    });
    document.getElementById("results")?.replaceChildren(...items);

    let summary = `The best matches for “${question}”:`;
    if (found.length === 0) summary = `Nothing matches “${question}”. Try other words.`;
    if (question === "") summary = "Type a question, a word, or the name of an option.";
    document.getElementById("summary")?.replaceChildren(summary);
  }

  const index = buildIndex();
  const input = /** @type {HTMLInputElement} */ (document.querySelector("input[name=q]"));
  input.value = new URLSearchParams(location.search).get("q") ?? "";
  input.addEventListener("input", () => {
    showResults(input.value.trim());
    history.replaceState(null, "", `?${new URLSearchParams({q: input.value})}`); // for the browser's back button
  });
  input.focus();
  showResults(input.value.trim());
})();
