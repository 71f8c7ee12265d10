import { wcswidth } from "simple-wcswidth";
import { createColors } from "picocolors";
import { colouredCell } from "../../render/colours.ts";
import { printable } from "../../render/printable.ts";
import { renderTable } from "../../render/table.ts";
import { fitted, wrapped } from "../../render/width.ts";
import { LIST_NAMES, matching, type Entry, type List, type Lists } from "./lists.ts";
import {
  chosenEntry,
  chosenIndex,
  choiceName,
  listOf,
  logLines,
  viewOf,
  type Shown,
  type State,
} from "./state.ts";

export interface Canvas {
  readonly rows: number;
  readonly columns: number;
  readonly isColoured: boolean;
}

const GAP = 2;

const MARK = "> ";

const NAME_COLUMNS_MIN = 10;

/** Minimum height of a list, including its header. With less room, only the focused list is shown. */
const LIST_ROWS_MIN = 3;

/** The share of the screen available for details of the selected line. */
const ABOUT_SHARE = 0.25;

/** Draws the text of a cell, without changing its width, by the title of its column. */
type DrawTitled = (text: string, title: string) => string;

const KEYS = "↑↓ choose  Tab list  Enter tasks  l log  / filter  ? help  q leave";

const HELP = [
  "↑ ↓ j k        choose a line; PgUp, PgDn, Home and End go further",
  "Tab            the next list: nodes, services, waiting tasks",
  "Enter          the tasks of a service, or on a node",
  "l              the last lines of the log; in the log: read it again",
  "/              show only what contains a text; Enter keeps it, Esc ends it",
  "Esc            back",
  "?              this help",
  "q Ctrl-C       leave",
  "",
  "Nothing is changed from here: below the lists are the commands that change the chosen line.",
];

/**
 * The lines of the screen: at most as many as it has, none wider. `error` says why the lists are not current; it is
 * empty when they are.
 */
export function draw(state: State, shown: Shown, error: string, canvas: Canvas): readonly string[] {
  const { rows, columns, isColoured } = canvas;
  const { red, bold, dim } = createColors(isColoured);
  const view = viewOf(state);
  const top =
    error === ""
      ? bold(fitted(shown.lists.summary, columns))
      : red(fitted(`Not current: ${printable(error)}`, columns));
  const below = footer(state, columns);
  const room = Math.max(0, rows - 2);
  let body: readonly string[];
  if (view.kind === "help")
    body = HELP.flatMap((line) => (wcswidth(line) > columns ? wrapped(line, columns) : [line]));
  else if (view.kind === "log") body = logBody(state, room, columns);
  else body = withAbout(state, shown, room, canvas);
  const lines = body.slice(0, room);
  const padding = Array.from({ length: room - lines.length }, () => "");
  return [top, ...lines, ...padding, dim(below)].slice(0, rows);
}

function footer(state: State, columns: number): string {
  const view = viewOf(state);
  if (state.notice !== "") return fitted(state.notice, columns);
  if (state.isTyping) return fitted(`/${printable(view.filter)}_`, columns);
  const filter = view.filter === "" ? "" : `Only "${printable(view.filter)}" (Esc: all)  `;
  return fitted(`${filter}${view.kind === "lists" ? KEYS : `Esc back  ${KEYS}`}`, columns);
}

function logBody(state: State, room: number, columns: number): readonly string[] {
  const view = viewOf(state);
  if (view.kind !== "log") return [];
  const title = fitted(`Log of ${printable(view.subject.name)}`, columns);
  if (!view.lines) return [title, "Reading …"];
  const lines = logLines(view);
  const end = lines.length - view.below;
  const shown = lines.slice(Math.max(0, end - (room - 1)), end);
  return [
    title,
    ...(shown.length === 0 ? ["No lines."] : shown.map((line) => fitted(line, columns))),
  ];
}

/** The lists, followed by details of the selected line. */
function withAbout(state: State, shown: Shown, room: number, canvas: Canvas): readonly string[] {
  const about = aboutLines(
    chosenEntry(state, shown),
    Math.floor(room * ABOUT_SHARE),
    canvas.columns,
  );
  const left = room - about.length;
  const view = viewOf(state);
  const lines: string[] = [];
  if (view.kind === "tasks") {
    const list = listOf(state, shown);
    if (list) lines.push(...listLines(list, left, chosenIn(state, list), canvas));
  } else {
    const lists = LIST_NAMES.map((name) => ({
      name,
      list: matching(shown.lists[name], view.filter),
    }));
    const needs = lists.map(({ list }) => Math.max(1, list.entries.length) + 1);
    const sizes = shares(needs, left, LIST_NAMES.indexOf(state.focus));
    const isLoose = needs.reduce((total, need) => total + need, 0) + lists.length <= left;
    for (const [at, { name, list }] of lists.entries()) {
      const chosen = name === state.focus ? chosenIn(state, list) : undefined;
      lines.push(...listLines(list, sizes[at] ?? 0, chosen, canvas), ...(isLoose ? [""] : []));
    }
  }
  const padding = Array.from({ length: Math.max(0, left - lines.length) }, () => "");
  return [...lines, ...padding, ...about];
}

const chosenIn = (state: State, { entries }: List): number =>
  chosenIndex(state.chosen[choiceName(state)], entries);

/** Shares `room` lines among lists that need `needs`: equally, and the remainder first to the one at `focus`. */
export function shares(needs: readonly number[], room: number, focus: number): readonly number[] {
  if (room < needs.length * LIST_ROWS_MIN) return needs.map((_, at) => (at === focus ? room : 0));
  const fair = Math.floor(room / needs.length);
  const sizes = needs.map((need) => Math.min(need, fair));
  let left = room - sizes.reduce((total, size) => total + size, 0);
  for (const at of [focus, ...needs.keys()]) {
    const more = Math.min(left, (needs[at] ?? 0) - (sizes[at] ?? 0));
    sizes[at] = (sizes[at] ?? 0) + more;
    left -= more;
  }
  return sizes;
}

/** The selected line's problem and commands. The commands take priority when space is short. */
function aboutLines(entry: Entry | undefined, most: number, columns: number): readonly string[] {
  if (!entry) return [];
  const texts = entry.commands.map(([what, command]) => `${what}: ${command}`);
  const commands = texts.flatMap((text) => wrapped(text, columns)).slice(0, most);
  const about = wrapped(entry.about, columns).slice(0, most - commands.length);
  return [...about, ...commands].map((line) => fitted(line, columns));
}

/** The widths of the columns, 0 for those without room. The last one gets what is left. */
function widthsOf({ titles, entries }: List, columns: number): readonly number[] {
  const widths = titles.map((title, column) =>
    entries.reduce(
      (most, { cells }) => Math.max(most, wcswidth(cells[column] ?? "")),
      wcswidth(title),
    ),
  );
  const middle = widths.slice(1, -1).reduce((total, width) => total + width, 0);
  const last = Math.min(widths.at(-1) ?? 0, Math.floor(columns / 2));
  const forName = columns - middle - last - GAP * (titles.length - 1);
  let left = columns;
  return widths.map((width, column) => {
    const wanted = column === 0 ? Math.min(width, Math.max(NAME_COLUMNS_MIN, forName)) : width;
    const given = Math.max(0, column === widths.length - 1 ? left : Math.min(wanted, left));
    left -= given + GAP;
    return given;
  });
}

/** Draws a list in `room` lines, including its header. The selected line is always visible. */
function listLines(
  list: List,
  room: number,
  chosen: number | undefined,
  { columns, isColoured }: Canvas,
): readonly string[] {
  if (room <= 0) return [];
  const { bold, inverse } = createColors(isColoured);
  const { titles, entries } = list;
  const widths = widthsOf(list, columns - MARK.length);
  const height = room - 1;
  const first = Math.min((chosen ?? 0) - Math.floor(height / 2), entries.length - height);
  const from = Math.max(0, first);
  const line = (
    mark: string,
    cells: readonly string[],
    draw: DrawTitled = (text) => text,
  ): string => {
    const drawn = cells.flatMap((cell, column) => {
      const width = widths[column] ?? 0;
      return width === 0 ? [] : [draw(fitted(cell, width), titles[column] ?? "")];
    });
    return mark + drawn.join(" ".repeat(GAP));
  };
  const blank = " ".repeat(MARK.length);
  const rows = entries
    .slice(from, from + height)
    .map(({ cells }, at) =>
      from + at === chosen
        ? inverse(line(MARK, cells))
        : line(blank, cells, isColoured ? colouredCell : undefined),
    );
  const none = entries.length === 0 && height > 0 ? [`${blank}none`] : [];
  return [bold(line(blank, titles)), ...rows, ...none];
}

/** All lists in full, for non-terminal output. */
export function picture({ summary, ...lists }: Lists): string {
  const tables = LIST_NAMES.map((name) => lists[name])
    .filter(({ entries }) => entries.length > 0)
    .map(({ titles, entries }) => renderTable([titles, ...entries.map(({ cells }) => cells)]));
  return [`${summary}\n`, ...tables].join("\n");
}

/** The terminal output that turns the lines `before` into `after`. */
export function changes(before: readonly string[], after: readonly string[]): string {
  return after
    .map((line, at) => (line === before[at] ? "" : `\u001b[${at + 1};1H\u001b[0m${line}\u001b[K`))
    .join("");
}
