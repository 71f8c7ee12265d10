import { emitKeypressEvents, type Key } from "node:readline";
import type { Terminal } from "../context.ts";
import { changes } from "./core/draw.ts";

/** Switches to the terminal's alternate screen, which preserves the main one. */
const ENTER = "\u001b[?1049h";

/** Clears the screen, hides the cursor and disables line wrapping. */
const CLEAR = "\u001b[0m\u001b[?25l\u001b[?7l\u001b[2J";

const LEAVE = "\u001b[0m\u001b[?7h\u001b[?25h\u001b[?1049l";

/** The name of a key as core/state.ts expects it: a character, or readline's name. */
function nameOf(text: string | undefined, { name, ctrl, shift }: Key): string {
  if (ctrl && name) return `ctrl-${name}`;
  if (text !== undefined && /^[^\p{Cc}]+$/u.test(text)) return text;
  return name === "tab" && shift ? "shift-tab" : (name ?? "");
}

/** The whole terminal, as long as it is open. Closing it restores what was there before. */
export class Screen {
  readonly #terminal: Terminal;
  #drawn: readonly string[] = [];
  #isOpen = false;

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  /** Takes the terminal; also after a shell has changed its settings. */
  open(): void {
    // Switch raw mode off first. Setting it alone has no effect if it counts as set, even if a shell has changed it.
    this.#terminal.setRaw(false);
    this.#terminal.setRaw(true);
    // Entering the alternate screen twice would lose the saved cursor position.
    if (!this.#isOpen) this.#terminal.output.write(ENTER);
    this.#isOpen = true;
    this.clear();
  }

  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#terminal.output.write(LEAVE);
    this.#terminal.setRaw(false);
  }

  draw(lines: readonly string[]): void {
    if (!this.#isOpen) return;
    const text = changes(this.#drawn, lines);
    if (text !== "") this.#terminal.output.write(text);
    this.#drawn = lines;
  }

  /** Forgets what is drawn, after the size has changed. */
  clear(): void {
    this.#terminal.output.write(CLEAR);
    this.#drawn = [];
  }
}

/** Calls `press` with each key, and `ended` at the end of input. Returns a function that unsubscribes. */
export function listen(
  { input }: Terminal,
  press: (key: string) => void,
  ended: () => void,
): () => void {
  const onKey = (text: string | undefined, key: Key): void => press(nameOf(text, key));
  emitKeypressEvents(input);
  input.on("keypress", onKey);
  for (const event of ["end", "close", "error"]) input.on(event, ended);
  input.resume();
  return () => {
    input.off("keypress", onKey);
    input.destroy();
  };
}
