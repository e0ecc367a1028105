// The changes view: a timeline, and the changes of a period. `orlopctl dashboard` reads them from the backup and serves them, and
// a member does not.

import { replaceAddress } from "/dashboard/address.js";
import { cancelChanges, changes, loggedIn, readChanges } from "/dashboard/api.js";
import { fromShown, show, toPath } from "/dashboard/bytes.js";
import { changeItem } from "/dashboard/change.js";
import { choice, clock, count, el, meter, minute, plural, sentence } from "/dashboard/dom.js";
import { withCode } from "/dashboard/health.js";
import { isUnread, periodName, timeline } from "/dashboard/timeline.js";

const MINUTE_MS = 60000, POLL_MS = 500, PAGE = 100;
const SPANS = { hour: { bars: 60, barMs: MINUTE_MS, steps: 6 }, day: { bars: 72, barMs: 20 * MINUTE_MS, steps: 6 }, week: { bars: 84, barMs: 120 * MINUTE_MS, steps: 7 } };
const SPAN_NAMES = [["hour", "Last hour"], ["day", "Last day"], ["week", "Last week"]];

/** The bars begin at round times of the viewer's clock, and the last one holds the present. */
function spanUpTo(nowMs, { bars, barMs }) {
  const offset = new Date(nowMs).getTimezoneOffset() * MINUTE_MS, to_ms = (Math.floor((nowMs - offset) / barMs) + 1) * barMs + offset;
  return { from_ms: to_ms - bars * barMs, to_ms, bars };
}

const onlyText = (...text) => el("section", { class: "card" }, el("h1", {}, "Changes"), el("p", { class: "empty" }, text));

const elsewhere = (s) => onlyText(withCode(s.managed ? "This view reads the backup, which a member's own page cannot. Run `orlopctl dashboard` on a server, and open the URL that it prints."
  : "This view reads the backup, which a member's own page cannot. Save the backup's target with `orlopctl cluster add`, and run `orlopctl dashboard`."));

/** A button that was pressed keeps the keyboard's focus, so it is neither disabled nor replaced. */
const button = (id, text, onclick, isOff = false) => el("button", { type: "button", id, onclick: isOff ? null : onclick, "aria-disabled": String(isOff) }, text);

/** The messages of the backup have times in UTC, and all others on the page are the viewer's. */
const message = (text, nowMs) =>
  withCode(sentence(text.trim().replace(/(?<= )\d{4}-\d\d-\d\dT[\d:.]+Z/g, (time) => minute(Date.parse(time) / 1000, nowMs / 1000))));

const healthLink = (s) => el("a", { href: "#/" }, s.health.level === "good" ? "Show the cluster's health" : "Show the problem");

function progress(s, index, read, cancel) {
  const line = (...parts) => el("div", { class: "reading", "data-key": "reading", "data-state": index.state }, parts);
  if (index.state === "reading") {
    return line(el("p", {}, `Reading the backup, ${periodName({ from_ms: index.reading_from_ms, to_ms: index.reading_to_ms }, index.now_ms)}: ${Math.floor(100 * index.progress)} %`),
      meter(index.progress, 1), button("read", "Cancel", cancel));
  }
  if (index.state === "failed") return line(el("p", { class: "down", role: "alert" }, message(index.error, index.now_ms), " ", healthLink(s)), button("read", "Try again", read));
  if (index.state === "cancelled") return line(el("p", {}, "Reading was cancelled."), button("read", "Continue", read));
  return line(el("p", {}, index.to_ms > 0 && `Read up to ${clock(index.to_ms / 1000)}. `, "Leases, Events and changes of status alone are left out."), button("read", "Refresh", read));
}

const notes = (s, index) => [index.note && el("p", { class: "note", id: "gap" }, message(index.note, index.now_ms)),
  index.problem && el("p", { class: "warning", id: "problem" }, message(index.problem, index.now_ms), " ", healthLink(s))];

function pager({ offset, total, changes: shown }, turnTo) {
  if (total <= PAGE && offset === 0) return null;
  return el("div", { class: "pager" }, button("newer", "Newer", () => turnTo(Math.max(0, offset - PAGE)), offset === 0),
    shown.length > 0 && el("span", { class: "note" }, `${count(offset + 1)} to ${count(offset + shown.length)} of ${count(total)}`),
    button("older", "Older", () => turnTo(offset + PAGE), offset + PAGE >= total));
}

/** Every page but the first counts from the newest change that the first had, so that later changes do not shift it. */
const FIRST_PAGE = { offset: 0, max_revision: null };

/** What is missing or invalid has its default. */
function stateIn(query) {
  const number = (name) => (/^\d{1,15}$/.test(query.get(name)) ? Number(query.get(name)) : null);
  const [from_ms, to_ms, offset] = ["from_ms", "to_ms", "offset"].map(number), max_revision = query.get("max_revision");
  return { span: Object.hasOwn(SPANS, query.get("span")) ? query.get("span") : "hour", selected: from_ms !== null && from_ms < to_ms ? { from_ms, to_ms } : null,
    page: offset > 0 && /^\d{1,18}$/.test(max_revision) ? { offset, max_revision } : FIRST_PAGE };
}

export function changesView({ bytes: filter, query }, { redraw, reload }) {
  let { span, selected, page } = stateIn(query);
  let bounds = null; // null: the next load starts a read
  let index = null, list = null, timer;

  /** Changes what is asked for. */
  const asking = (change) => (...values) => {
    page = change(...values) ?? FIRST_PAGE;
    replaceAddress("changes", filter, { span: span === "hour" ? null : span, ...selected, ...(page.offset > 0 && page) });
    redraw();
    reload();
  };
  const read = asking(() => { bounds = null; });
  const chooseSpan = asking((name) => { [span, bounds, selected] = [name, null, null]; });
  const turnTo = asking((offset) => (offset === 0 ? FIRST_PAGE : { offset, max_revision: list.max_revision ?? list.changes[0].revision }));
  const selectAll = asking(() => { selected = null; });
  const select = asking((bar, extend) => {
    const other = (extend && selected) || bar;
    selected = { from_ms: Math.min(bar.from_ms, other.from_ms), to_ms: Math.max(bar.to_ms, other.to_ms) };
  });
  const submit = asking((event) => {
    event.preventDefault();
    filter = fromShown(event.target.elements.filter.value.trim());
  });
  const cancel = () => cancelChanges().then(reload);

  async function begin(s) {
    const asked = span, wanted = spanUpTo(1000 * s.now + performance.now() - s.receivedAt, SPANS[span]);
    await readChanges(Math.min(wanted.from_ms, selected?.from_ms ?? Infinity));
    if (asked === span) bounds = wanted;
  }

  const filterForm = () => el("form", { class: "finder", role: "search", onsubmit: submit },
    el("input", { type: "search", name: "filter", value: show(filter), placeholder: "A namespace or a prefix",
      autocapitalize: "none", autocomplete: "off", spellcheck: "false", "aria-label": "Namespace or prefix" }),
    el("button", { type: "submit" }, "Filter"));

  const listCard = () => el("section", { class: "card", "aria-labelledby": "period" },
    el("div", { class: "title" }, el("h2", { id: "period" }, periodName(list.period, index.now_ms)),
      el("p", { class: "note" }, plural(list.total, "change"), isUnread(index, list.period) && (index.state === "done" ? ` since ${minute(index.from_ms / 1000, index.now_ms / 1000)}` : " so far"), list.total > 1 && ", newest first"),
      el("div", { class: "choice" }, button("all", `Show the whole ${span}`, selectAll, selected === null))),
    list.total > 0 && el("ol", { class: "changes" }, list.changes.map((change) => changeItem(change, index.now_ms))), pager(list, turnTo));

  return {
    async load(s) {
      if (loggedIn()) return;
      if (bounds === null) await begin(s);
      if (bounds === null) return; // the span has changed, and another load follows
      const scope = { prefix: toPath(filter), namespace: toPath(filter) }, { from_ms, to_ms } = selected ?? bounds;
      const period = { from_ms, to_ms }, asked = page, fresh = await changes("timeline", { ...bounds, ...scope });
      list = { period, ...asked, ...(await changes("list", { ...period, ...(asked.offset > 0 && asked), limit: PAGE, ...scope })) };
      index = fresh;
      clearTimeout(timer);
      if (index.state === "reading") timer = setTimeout(reload, POLL_MS); // it also keeps the read alive
    },
    close() {
      if (bounds !== null && (index === null || index.state === "reading")) cancelChanges();
    },
    draw(s, failure) {
      if (failure?.status === 404 && failure.reason === undefined) return elsewhere(s);
      if (loggedIn()) return onlyText(withCode("Changes are shown only to root, under `orlopctl dashboard`, and not after a login."));
      return [el("section", { class: "card", "aria-labelledby": "changes" },
        el("div", { class: "title" }, el("h1", { id: "changes" }, "Changes"), choice("span", "Time range", SPAN_NAMES, span, chooseSpan)),
        failure !== null && el("p", { class: "warning" }, el("strong", {}, sentence(failure.message)), " Retrying every few seconds."),
        index === null ? failure === null && el("p", { class: "loading" }, "Loading…")
          : [timeline(index, SPANS[span].steps, selected, select), progress(s, index, read, cancel), notes(s, index)]),
      filterForm(), list && index && listCard()];
    },
  };
}
