import type { Api } from "../../client/api.ts";
import type { DataWork } from "../../client/calls/operation.ts";
import type { WorkProgress } from "../../lib/docker-api/data-types.ts";
import { formatBytes } from "../../lib/units.ts";
import type { Context } from "../context.ts";
import { ellipsis } from "../render/image.ts";
import { printable } from "../render/printable.ts";

/** Outside a terminal, a step that sends data is printed again after this time. */
const REPEAT_MS = 10_000;
const CLEAR_LINE = "\r\u001B[K";

const TEXTS: Readonly<Record<string, (progress: WorkProgress) => string>> = {
  image: ({ Subject, Node }) => `Sending ${Subject} to ${Node}`,
  "image-done": ({ Subject, Node, Done }) => `${Node} has ${Subject} (${formatBytes(Done)} sent)`,
  copy: ({ Subject, Node }) => `Copying volume ${Subject} to ${Node}`,
  "copy-changes": ({ Subject }) => `Copying what has changed in ${Subject}`,
  verify: ({ Subject }) => `Comparing the checksums of ${Subject}`,
  repair: ({ Subject }) => `Copying the files of ${Subject} that differ`,
  stop: ({ Subject, Node }) => `Stopping ${Subject} on ${Node}`,
  start: ({ Subject, Node }) => `Starting ${Subject} on ${Node}`,
  moved: ({ Subject, Node }) => `${Subject} runs on ${Node}.`,
  kept: ({ Subject, Node }) =>
    `The old data stays on ${Node}. To remove it: swarm volume rm --node ${Node} ${Subject}`,
  command: ({ Subject }) => `Running the command in ${Subject}`,
  backup: ({ Subject, Node }) => `Reading volume ${Subject} on ${Node}`,
  restore: ({ Subject, Node }) => `Writing volume ${Subject} on ${Node}`,
  restored: ({ Subject, Node }) => `Volume ${Subject} on ${Node} is restored.`,
};

function countOf({ Step, Done, Total }: WorkProgress): string {
  if (Done === 0 || Step === "image-done") return "";
  return `: ${formatBytes(Done)}${Total > Done ? ` of about ${formatBytes(Total)}` : ""}`;
}

/**
 * What an operation on images or volumes needs of a command. Its steps go to standard error, one line each. A terminal
 * shows the bytes sent so far in a last line, which disposal removes.
 */
export function dataWorkOf(
  api: Api,
  { err, clock, signal, client }: Context,
  { quiet }: { readonly quiet?: boolean },
): DataWork & Disposable {
  const printedAtMs = new Map<string, number>();
  let isCounting = false;
  const put = (text: string): void => {
    err.write((isCounting ? CLEAR_LINE : "") + text);
    isCounting = false;
  };
  const onProgress = (progress: WorkProgress): void => {
    const text = printable(TEXTS[progress.Step]?.(progress) ?? "");
    if (quiet || text === "") return;
    const count = countOf(progress);
    const sinceMs = clock.monotonic() - (printedAtMs.get(text) ?? -Infinity);
    if (count === "" || sinceMs >= (err.isTTY ? Infinity : REPEAT_MS)) {
      printedAtMs.set(text, clock.monotonic());
      put(`${text}${sinceMs === Infinity ? "" : count}\n`);
    } else if (err.isTTY) {
      put(ellipsis(text + count, err.columns - 1));
      isCounting = true;
    }
  };
  const onWarning = (text: string): void => put(`${printable(text)}\n`);
  return { api, signal, client, onProgress, onWarning, [Symbol.dispose]: () => put("") };
}
