import { LIST_NAMES, matching, tasksOf } from "./lists.ts";
import type { Entry, Known, List, ListName, Lists, Subject } from "./lists.ts";

const FILTER_MAX = 64;

const PAGE = 10;

/** A full-screen view. Each view has its own filter. */
export type View =
  | { readonly kind: "lists"; readonly filter: string }
  | { readonly kind: "tasks"; readonly filter: string; readonly subject: Subject }
  | {
      readonly kind: "log";
      readonly filter: string;
      readonly subject: Subject;
      /** Undefined until they are read. */
      readonly lines: readonly string[] | undefined;
      /** Lines below the last one that is shown. */
      readonly below: number;
    }
  | { readonly kind: "help"; readonly filter: string };

/** The selected line of a list. It stays with its object when the list changes. */
interface Choice {
  readonly id: string;
  /** Its last index, used if the object disappears. */
  readonly index: number;
}

/** What the user has chosen with the keyboard. */
export interface State {
  /** The stack of open views; the last one is shown. */
  readonly views: readonly View[];
  readonly focus: ListName;
  readonly chosen: Readonly<Partial<Record<ListName | "tasks", Choice>>>;
  readonly isTyping: boolean;
  /** Feedback on the last key; empty without one. */
  readonly notice: string;
}

/** The side effect of a key. This module is pure, so its caller performs the effect. */
export type Action =
  | { readonly kind: "leave" }
  | { readonly kind: "suspend" }
  | { readonly kind: "read-log"; readonly subject: Subject };

export interface Shown {
  readonly known: Known;
  readonly lists: Lists;
}

export const START: State = {
  views: [{ kind: "lists", filter: "" }],
  focus: "services",
  chosen: {},
  isTyping: false,
  notice: "",
};

export function viewOf({ views }: State): View {
  return views.at(-1) ?? { kind: "lists", filter: "" };
}

/** The focused list, filtered; undefined in views without one. */
export function listOf(state: State, { known, lists }: Shown): List | undefined {
  const view = viewOf(state);
  if (view.kind === "lists") return matching(lists[state.focus], view.filter);
  return view.kind === "tasks" ? matching(tasksOf(view.subject, known), view.filter) : undefined;
}

/** Position of the selected line in `entries`; 0 if there are none. */
export function chosenIndex(choice: Choice | undefined, entries: readonly Entry[]): number {
  const found = entries.findIndex(({ subject }) => subject.id === choice?.id);
  if (found >= 0) return found;
  return Math.max(0, Math.min(choice?.index ?? 0, entries.length - 1));
}

/** The key under which the visible list's selection is stored. */
export function choiceName(state: State): ListName | "tasks" {
  return viewOf(state).kind === "tasks" ? "tasks" : state.focus;
}

/** The selected line; undefined in an empty list. */
export function chosenEntry(state: State, shown: Shown): Entry | undefined {
  const entries = listOf(state, shown)?.entries ?? [];
  return entries[chosenIndex(state.chosen[choiceName(state)], entries)];
}

export function logLines({
  lines = [],
  filter,
}: Extract<View, { kind: "log" }>): readonly string[] {
  const text = filter.toLowerCase();
  return text === "" ? lines : lines.filter((line) => line.toLowerCase().includes(text));
}

const MOVES: Readonly<Record<string, number>> = {
  up: -1,
  k: -1,
  down: 1,
  j: 1,
  pageup: -PAGE,
  pagedown: PAGE,
  home: Number.NEGATIVE_INFINITY,
  end: Number.POSITIVE_INFINITY,
};

/** The next state, and the side effect that the caller is to perform. */
export interface Pressed {
  readonly state: State;
  readonly action?: Action;
}

/** Handles a key: a character, or the name of a key as Node's `readline` gives it, with `ctrl-` and `shift-` before it. */
export function press(before: State, key: string, shown: Shown): Pressed {
  const state = { ...before, notice: "" };
  if (key === "ctrl-c") return { state, action: { kind: "leave" } };
  if (key === "ctrl-z") return { state, action: { kind: "suspend" } };
  if (state.isTyping) return { state: typed(state, key) };
  const step = MOVES[key];
  if (step !== undefined) return { state: moved(state, step, shown) };
  if (key === "q") return { state, action: { kind: "leave" } };
  if (key === "tab" || key === "shift-tab") return { state: tabbed(state, key === "tab" ? 1 : -1) };
  if (key === "escape" || key === "backspace" || key === "left") return { state: back(state) };
  if (key === "/" && viewOf(state).kind !== "help") return { state: { ...state, isTyping: true } };
  if (key === "?") return { state: help(state) };
  if (key === "return" || key === "enter" || key === "right")
    return { state: opened(state, shown) };
  return key === "l" ? log(state, shown) : { state };
}

function withView(state: State, view: View): State {
  return { ...state, views: [...state.views.slice(0, -1), view] };
}

function typed(state: State, key: string): State {
  const view = viewOf(state);
  const filter = (text: string): State => withView(state, { ...view, filter: text });
  if (key === "return" || key === "enter") return { ...state, isTyping: false };
  if (key === "escape") return { ...filter(""), isTyping: false };
  const characters = Array.from(view.filter);
  if (key === "backspace") return filter(characters.slice(0, -1).join(""));
  const isCharacter = Array.from(key).length === 1 && characters.length < FILTER_MAX;
  return isCharacter ? filter(view.filter + key) : state;
}

function moved(state: State, step: number, shown: Shown): State {
  const view = viewOf(state);
  if (view.kind === "log") {
    const most = Math.max(0, logLines(view).length - 1);
    return withView(state, { ...view, below: Math.max(0, Math.min(view.below - step, most)) });
  }
  const entries = listOf(state, shown)?.entries ?? [];
  const name = choiceName(state);
  const to = chosenIndex(state.chosen[name], entries) + step;
  const index = Math.max(0, Math.min(to, entries.length - 1));
  const id = entries[index]?.subject.id;
  return id === undefined
    ? state
    : { ...state, chosen: { ...state.chosen, [name]: { id, index } } };
}

function tabbed(state: State, step: number): State {
  if (viewOf(state).kind !== "lists") return state;
  const at = LIST_NAMES.indexOf(state.focus) + step + LIST_NAMES.length;
  return { ...state, focus: LIST_NAMES[at % LIST_NAMES.length] ?? state.focus };
}

/** Clears the filter, or else leaves the view. The first one stays. */
function back(state: State): State {
  const view = viewOf(state);
  if (view.filter !== "") return withView(state, { ...view, filter: "" });
  return state.views.length === 1 ? state : { ...state, views: state.views.slice(0, -1) };
}

function help(state: State): State {
  if (viewOf(state).kind === "help") return back(state);
  return { ...state, views: [...state.views, { kind: "help", filter: "" }] };
}

/** A pending task has no related tasks and no log, so its service is used instead. */
function ownerOf({ subject }: Entry, { known: { swarm } }: Shown): Subject {
  const task = swarm.tasks.find(({ ID }) => ID === subject.id);
  const id = task?.ServiceID;
  const name = swarm.services.find(({ ID }) => ID === id)?.Spec.Name;
  return id ? { kind: "service", id, name: name ?? id } : subject;
}

function opened(state: State, shown: Shown): State {
  const entry = chosenEntry(state, shown);
  if (!entry || viewOf(state).kind !== "lists") return state;
  const subject = entry.subject.kind === "task" ? ownerOf(entry, shown) : entry.subject;
  const { tasks: _, ...chosen } = state.chosen;
  return { ...state, chosen, views: [...state.views, { kind: "tasks", filter: "", subject }] };
}

function log(state: State, shown: Shown): Pressed {
  const view = viewOf(state);
  if (view.kind === "log") return { state, action: { kind: "read-log", subject: view.subject } };
  const entry = chosenEntry(state, shown);
  if (!entry) return { state };
  const subject =
    view.kind === "lists" && entry.subject.kind === "task" ? ownerOf(entry, shown) : entry.subject;
  if (subject.kind === "node") {
    const notice = "A node has no log of its own: choose one of its tasks with Enter";
    return { state: { ...state, notice } };
  }
  const opening: View = { kind: "log", filter: "", subject, lines: undefined, below: 0 };
  return {
    state: { ...state, views: [...state.views, opening] },
    action: { kind: "read-log", subject },
  };
}

/** The state once the log of `subject` was read. Nothing changes if its view was left. */
export function withLog(state: State, subject: Subject, lines: readonly string[]): State {
  const views = state.views.map((view) =>
    view.kind === "log" && view.subject.id === subject.id ? { ...view, lines, below: 0 } : view,
  );
  return { ...state, views };
}
