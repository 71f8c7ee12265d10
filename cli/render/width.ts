import { wcswidth } from "simple-wcswidth";

/** Pads `text` with spaces or truncates it with an ellipsis to exactly `columns`. */
export function fitted(text: string, columns: number): string {
  const width = wcswidth(text);
  if (width <= columns) return text + " ".repeat(columns - width);
  if (columns <= 0) return "";
  let kept = "";
  let used = 0;
  for (const character of text) {
    const more = wcswidth(character);
    if (used + more > columns - 1) break;
    kept += character;
    used += more;
  }
  return `${kept}…${" ".repeat(columns - 1 - used)}`;
}

/** `text` in lines of at most `columns`, broken between words. A longer word has a line of its own. */
export function wrapped(text: string, columns: number): readonly string[] {
  const lines: string[] = [];
  let line = "";
  for (const word of text.split(" ")) {
    const longer = line === "" ? word : `${line} ${word}`;
    if (line !== "" && wcswidth(longer) > columns) {
      lines.push(line);
      line = word;
    } else line = longer;
  }
  return line === "" ? lines : [...lines, line];
}
