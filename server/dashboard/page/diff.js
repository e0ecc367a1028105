// What changed between two texts, by line.

const LINES_MAX = 2000, UNFOLDED_MAX = 2e6;
const INDENTS_MAX = 24; // or deep nesting would make the output quadratic

/** Indents JSON without touching its values, so that long numbers stay what they are; other text stays as it is. */
export function unfold(text) {
  if (!/^\s*[[{]/.test(text) || text.length > UNFOLDED_MAX) return text;
  try {
    JSON.parse(text);
  } catch {
    return text;
  }
  const parts = [];
  let depth = 0, previous = "";
  for (const [token] of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{},:]|[^\s[\]{},:"]+/g)) {
    const opened = previous === "{" || previous === "[", closes = token === "}" || token === "]";
    if (opened) depth++;
    if (closes) depth--;
    if (opened !== closes || previous === ",") parts.push("\n", "  ".repeat(Math.min(depth, INDENTS_MAX)));
    parts.push(token === ":" ? ": " : token);
    previous = token;
  }
  return parts.join("");
}

/** [{ kind: "same" | "old" | "new", text }]; null: too long to compare. */
export function compare(before, after) {
  const a = before.split("\n"), b = after.split("\n");
  let start = 0, endA = a.length, endB = b.length;
  while (start < endA && start < endB && a[start] === b[start]) start++;
  while (endA > start && endB > start && a[endA - 1] === b[endB - 1]) endA--, endB--;
  const rows = endA - start, columns = endB - start;
  if (rows > LINES_MAX || columns > LINES_MAX) return null;
  // longest[i][j]: how many lines the rests from i and from j have in common
  const longest = Array.from({ length: rows + 1 }, () => new Uint16Array(columns + 1));
  for (let i = rows - 1; i >= 0; i--)
    for (let j = columns - 1; j >= 0; j--)
      longest[i][j] = a[start + i] === b[start + j] ? longest[i + 1][j + 1] + 1 : Math.max(longest[i + 1][j], longest[i][j + 1]);
  const lines = a.slice(0, start).map((text) => ({ kind: "same", text }));
  for (let i = 0, j = 0; i < rows || j < columns;) {
    if (i < rows && j < columns && a[start + i] === b[start + j]) {
      lines.push({ kind: "same", text: a[start + i++] });
      j++;
    } else if (j === columns || (i < rows && longest[i + 1][j] >= longest[i][j + 1])) lines.push({ kind: "old", text: a[start + i++] });
    else lines.push({ kind: "new", text: b[start + j++] });
  }
  return lines.concat(a.slice(endA).map((text) => ({ kind: "same", text })));
}
