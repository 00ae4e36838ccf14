// Searches the manual's sections with lunr. This is not a module, because a page from file:// may not load modules.
"use strict";

/** @typedef {{text: string, anchor: string}} Paragraph Only a table's row has an anchor. */
/** @typedef {{url: string, page: string, label: string, parent: string, title: string, paragraphs: Paragraph[]}} Section */
/** @typedef {{section: Section, row?: Paragraph}} Hit It has a row if the question names that row. */
/** @typedef {string[]} Term The stems that one word of the question may stand for. */

(() => {
  /** @type {{lunr: any, sections: Section[]}} */
  const {lunr, sections} = /** @type {any} */ (globalThis);

  const RESULTS_MAX = 30;
  const EXCERPT_CHARACTERS = 280;
  // These three limits bound the work for any input. Correcting a word of 5,000 characters would take seconds.
  const QUESTION_CHARACTERS_MAX = 300;
  const CORRECTED_CHARACTERS_MAX = 30;
  const COMPLETIONS_MAX = 10;
  const VERSION = /\d+(?:\.\d+)+/;
  const WORD = new RegExp(String.raw`v?${VERSION.source}|[\p{L}\p{N}]+`, "gu");
  // The words that phrase a question. lunr's own list would also drop "will", "since" and "get", which mean something here.
  const STOP_WORDS = new Set(
    `a an and are as at be by can configure could do does enable for from happen happens has have how i if in is it its me my need of on or s should
     t that the there this to use we what when where which who why with you your`.split(/\s+/),
  );
  const OPTIONS = "docs/reference/OPTIONS.html";
  const CHANGELOG = "CHANGELOG.html";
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
  /** @type {Map<string, string>} */
  const stemmedTexts = new Map();

  /**
   * Gives all spellings of a word one form: "v0.6.0" is "0.6", and the manual's British "licence" is "license".
   * @param {string} word
   */
  function normalise(word) {
    return (LONG_FORMS.get(word) ?? word)
      .replace(/^v(?=\d+\.)/, "")
      .replace(/(?<=^\d+\.\d+)\.0$/, "")
      .replace(/(?<=...)our/, "or")
      .replace(/(?<=...)is(?=e|ing|ation)/, "iz")
      .replace(/(?<=lic|def|off)enc/, "ens");
  }

  /** @param {string} word */
  function stemOf(word) {
    if (!knownStems.has(word))
      knownStems.set(word, lunr.stemmer(new lunr.Token(normalise(word.toLowerCase()))).toString());
    return knownStems.get(word) ?? word;
  }

  /**
   * @param {string} text
   * @returns {string[]}
   */
  function wordsIn(text) {
    return text.toLowerCase().match(WORD) ?? [];
  }

  /**
   * Returns the text's stems with a space on both sides of each, so that includes() finds whole words and phrases.
   * @param {string} text
   */
  function stemText(text) {
    const stemmed = stemmedTexts.get(text) ?? ` ${wordsIn(text).map(stemOf).join(" ")} `;
    stemmedTexts.set(text, stemmed);
    return stemmed;
  }

  /** @param {string} text */
  function keyStemsIn(text) {
    return wordsIn(text)
      .filter(word => !STOP_WORDS.has(word))
      .map(stemOf);
  }

  /** @param {Section} section */
  function textOf(section) {
    return section.paragraphs.map(({text}) => text).join(" ");
  }

  /**
   * Returns the version whose notes hold the section, or "". The title "Upgrading from 0.5.0" lacks the new version.
   * @param {Section} section
   */
  function releaseOf({url, parent, title}) {
    return url.startsWith(CHANGELOG) ? ((parent || title).match(VERSION)?.[0] ?? "") : "";
  }

  function buildIndex() {
    const builder = new lunr.Builder();
    builder.field("title", {boost: 3});
    builder.field("page", {boost: 2});
    builder.field("text");
    builder.field("stopWords", {boost: 0.1}); // They are kept apart, because lunr ranks a longer title lower.
    builder.b(0.4); // A long table of options is no worse an answer than a short section.
    sections.forEach((section, id) =>
      builder.add({
        id,
        title: keyStemsIn(section.title),
        page: [...new Set(keyStemsIn(`${section.page} ${section.label} ${releaseOf(section)}`))],
        text: keyStemsIn(textOf(section)),
        stopWords: wordsIn(`${section.title} ${textOf(section)}`)
          .filter(word => STOP_WORDS.has(word))
          .map(stemOf),
      }),
    );
    return builder.build();
  }

  /** Returns the manual's words, the most frequent first. */
  function listWords() {
    /** @type {Map<string, number>} */
    const counts = new Map();
    for (const section of sections) {
      for (const word of wordsIn(`${section.title} ${textOf(section)}`)) counts.set(word, (counts.get(word) ?? 0) + 1);
    }
    return [...counts].sort((a, b) => b[1] - a[1]).map(([word]) => word);
  }

  /**
   * A word that the manual does not have may be unfinished, or have a typing error.
   * @param {string} word
   * @returns {Term}
   */
  function chooseTerm(word) {
    const stem = stemOf(word);
    if (stem in index.invertedIndex) return [stem];
    // This compares whole words, because "idempoten" is already longer than the stem "idempot".
    const completions = new Set(vocabulary.filter(other => other.startsWith(word)).map(stemOf));
    if (completions.size > 0) return [...completions].slice(0, COMPLETIONS_MAX);
    if (stem.length < 5 || stem.length > CORRECTED_CHARACTERS_MAX || VERSION.test(stem)) return [];
    return index.tokenSet.intersect(lunr.TokenSet.fromClause({term: stem, editDistance: 1})).toArray();
  }

  /**
   * Leaves out the stop words, unless the question has no other words.
   * @param {string} question
   */
  function chooseTerms(question) {
    const words = [...new Set(wordsIn(question))];
    const keywords = words.filter(word => !STOP_WORDS.has(word));
    return (keywords.length > 0 ? keywords : words).map(chooseTerm).filter(term => term.length > 0);
  }

  /**
   * @param {Term[]} terms
   * @param {string} text
   */
  function countMatches(terms, text) {
    return terms.filter(term => term.some(stem => stemText(text).includes(` ${stem} `))).length;
  }

  /**
   * Returns the name that the question asks about: "max-message" for "what is --max-message 1M?" and for
   * "HEARSAY_MAX_MESSAGE=1M". The name is exact unless it could be an ordinary word, such as "cluster".
   * @param {string} question
   */
  function nameInQuestion(question) {
    const [first = "", ...others] = (question.toLowerCase().match(/[\w-]+/g) ?? []).filter(
      word => !STOP_WORDS.has(word),
    );
    if (first.startsWith("--")) return {name: first.slice(2), isExact: true};
    if (first.startsWith("hearsay_")) return {name: first.slice("hearsay_".length).replaceAll("_", "-"), isExact: true};
    return others.length === 0 && first !== "" ? {name: first, isExact: /[_-]/.test(first)} : undefined;
  }

  /**
   * Returns the table's row that begins with this name, such as "retention-bytes", "no_group" or "--port N".
   * @param {Section} section
   * @param {string} name
   */
  function findRow(section, name) {
    return section.paragraphs.find(({text, anchor}) => anchor !== "" && text.match(/^-*([\w-]+)/)?.[1] === name);
  }

  /**
   * The notes of a release matter to everybody while it is the newest, and later to those who name a version.
   * @param {Section} section
   * @param {string} question
   */
  function isForFewReaders(section, question) {
    const release = releaseOf(section);
    if (release === newestRelease || (release !== "" && VERSION.test(question))) return false;
    return FOR_FEW_READERS.test(section.url);
  }

  /**
   * Returns the matching sections, the best first.
   * @param {string} question
   * @param {Term[]} terms
   * @returns {Hit[]}
   */
  function findHits(question, terms) {
    if (terms.length === 0) return [];
    const stems = [...new Set(terms.flat())];
    /** @type {{ref: string, score: number, matchData: {metadata: object}}[]} */
    const matches = index.query((/** @type {any} */ query) => query.term(stems, {usePipeline: false}));
    const phrase = stemText(question);
    const asked = nameInQuestion(question);
    const ranked = matches.map(({ref, score, matchData}) => {
      const section = sections[Number(ref)];
      const shareOfWords = terms.filter(term => term.some(stem => stem in matchData.metadata)).length / terms.length;
      const row = asked?.isExact ? findRow(section, asked.name) : undefined;
      const title = stemText(section.title);
      let weight = isForFewReaders(section, question) ? 0.3 : 1;
      if (title.includes(phrase) || section.paragraphs.some(({text}) => stemText(text).includes(phrase))) weight *= 3;
      // Stop words count here, which tells "Log in" from "Log files".
      if (title.trim().includes(" ") && phrase.includes(title)) weight *= 3;
      if (row) weight *= 3;
      return {section, row, rank: score * shareOfWords * weight};
    });
    ranked.sort((a, b) => b.rank - a.rank);

    // Many tables repeat an option, but only one defines it. For an ordinary word, the best section stays ahead.
    const option = asked && ranked.find(({section}) => section.url.startsWith(OPTIONS) && findRow(section, asked.name));
    if (!option) return ranked;
    /** @type {Hit[]} */
    const others = ranked.filter(hit => hit !== option);
    const place = asked.isExact || option === ranked[0] ? 0 : 1;
    return others.toSpliced(place, 0, {section: option.section, row: findRow(option.section, asked.name)});
  }

  /**
   * Returns the paragraph to show, and the address to open. That is a row's if the row matches better than the headings.
   * @param {Hit} hit
   * @param {Term[]} terms
   */
  function chooseTarget({section, row}, terms) {
    const counts = section.paragraphs.map(({text}) => countMatches(terms, text));
    const most = Math.max(...counts);
    const {text = "", anchor = ""} = row ?? section.paragraphs[counts.indexOf(most)] ?? {};
    const leadsToRow = anchor !== "" && (row || most > countMatches(terms, `${section.page} ${section.title}`));
    return {text, url: leadsToRow ? `${section.url.split("#")[0]}#${anchor}` : section.url};
  }

  /**
   * Shows the part of a paragraph around the first of the words, and marks them.
   * @param {string} paragraph
   * @param {string[]} stems
   */
  function makeExcerpt(paragraph, stems) {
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

  /** @param {string} typed */
  function showResults(typed) {
    const question = typed.trim().slice(0, QUESTION_CHARACTERS_MAX);
    const terms = chooseTerms(question);
    const found = findHits(question, terms).slice(0, RESULTS_MAX);
    const items = found.map(hit => {
      const {section} = hit;
      const {text, url} = chooseTarget(hit, terms);
      const link = makeElement("a", section.title);
      link.setAttribute("href", url);
      const page = makeElement("small", section.page === section.title ? "" : section.page);
      return makeElement("li", link, page, makeExcerpt(text, terms.flat()));
    });
    document.getElementById("results")?.replaceChildren(...items);

    let summary = `The best matches for “${question}”:`;
    if (found.length === 0) summary = `Nothing matches “${question}”. Try other words.`;
    if (question === "") summary = "Type a question, a word, or the name of an option.";
    document.getElementById("summary")?.replaceChildren(summary);
  }

  const index = buildIndex();
  const vocabulary = listWords();
  const newestRelease = sections.map(releaseOf).find(release => release !== "");
  const input = /** @type {HTMLInputElement} */ (document.querySelector("input[name=q]"));
  input.value = new URLSearchParams(location.search).get("q") ?? "";
  input.addEventListener("input", () => {
    showResults(input.value);
    history.replaceState(null, "", `?${new URLSearchParams({q: input.value})}`); // for the browser's back button
  });
  input.focus();
  showResults(input.value);
})();
