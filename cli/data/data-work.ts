import type { Api } from "../../client/api.ts";
import type { DataWork } from "../../client/calls/operation.ts";
import { sentText, stepText } from "../../contract/views/work-progress.ts";
import type { WorkProgress } from "../../contract/api/data-types.ts";
import type { Context } from "../context.ts";
import { bar } from "../progress/render.ts";
import { ellipsis } from "../render/image.ts";
import { printable } from "../render/printable.ts";

/** Outside a terminal, a step that sends data is printed again after this time. */
const REPEAT_MS = 10_000;
const BAR_COLUMNS = 15;
const CLEAR_LINE = "\r\u001B[K";

/**
 * The context for an image or volume operation. Its steps go to standard error, one line each. A terminal shows the
 * bytes sent so far, with a bar if their total is known, in a last line, which disposal removes.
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
    const text = printable(stepText(progress));
    if (quiet || text === "") return;
    const count = sentText(progress);
    const sinceMs = clock.monotonic() - (printedAtMs.get(text) ?? -Infinity);
    if (count === "" || sinceMs >= (err.isTTY ? Infinity : REPEAT_MS)) {
      printedAtMs.set(text, clock.monotonic());
      put(`${text}${sinceMs === Infinity ? "" : count}\n`);
    } else if (err.isTTY) {
      const { Done, Total } = progress;
      const shown = Total > Done ? `${bar(Done / Total, BAR_COLUMNS)} ` : "";
      put(ellipsis(shown + text + count, err.columns - 1));
      isCounting = true;
    }
  };
  const onWarning = (text: string): void => put(`${printable(text)}\n`);
  return { api, signal, client, onProgress, onWarning, [Symbol.dispose]: () => put("") };
}
