import type { SwarmEvent } from "../../contract/api/types.ts";
import { messageOf, type SwarmError, unavailable } from "../../lib/errors.ts";
import { callTo } from "../../client/api.ts";
import { linesOf } from "../../client/transport/lines.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { filterFlag, groupFilters, type Filters } from "../flags/list.ts";
import { textFlag } from "../flags/option.ts";
import { objectOutputFlag } from "../flags/output.ts";
import { sinceSeconds } from "../flags/since.ts";
import { eventFields, eventText } from "../render/event-text.ts";
import type { OutputOptions } from "../render/document.ts";
import { compileFormat } from "../render/format.ts";

interface EventFlags extends OutputOptions {
  readonly filter?: Filters;
  readonly format?: string;
  readonly since?: string;
  readonly until?: string;
}

export function addEvents(command: SwarmCommand, context: Context): void {
  command
    .addOptions(
      filterFlag(),
      textFlag("format", "'json', or a Go template for each event"),
      objectOutputFlag(),
      textFlag(
        "since",
        "Show events since a timestamp (2013-01-02T13:23:37Z) or a relative time (42m)",
      ),
      textFlag("until", "Show events until a timestamp or a relative time"),
    )
    .action((flags: EventFlags) => printEvents(flags, command, context));
}

async function printEvents(
  flags: EventFlags,
  command: SwarmCommand,
  context: Context,
): Promise<void> {
  const { filter, since, until } = flags;
  const print = printerOf(flags);
  const now = context.clock.now();
  const query = {
    filters: groupFilters(filter),
    since: since === undefined ? undefined : sinceSeconds(since, now),
    until: until === undefined ? undefined : sinceSeconds(until, now),
  };
  const api = await apiOf(command, context);
  const stream = await api.stream(callTo("GET /events", { query }));
  let last = Math.floor(now / 1000);
  try {
    for await (const json of linesOf(stream)) {
      const event = JSON.parse(json) as SwarmEvent;
      last = event.time;
      context.out.write(`${print(event, json)}\n`);
      await context.out.drained();
    }
  } catch (error) {
    // Ctrl-C ends the command normally.
    if (context.signal.aborted) return;
    throw interrupted(last, error);
  }
  if (until === undefined && !context.signal.aborted) throw interrupted(last);
}

/** Prints one event; `json` is the raw line from swarmd. */
type EventPrinter = (event: SwarmEvent, json: string) => string;

function printerOf({ format, output, toYaml }: EventFlags): EventPrinter {
  if (output === "json") return (_, json) => json;
  if (toYaml) return (event) => `---\n${toYaml(event).trimEnd()}`;
  if (!format) return eventText;
  // The line itself has every digit of `timeNano`.
  if (format === "json" || /^\{\{\s*json\s+\.\s*\}\}$/.test(format)) return (_, json) => json;
  const template = compileFormat(format);
  return (event, json) => template(eventFields(event, json));
}

/** The error for an unexpected end of the stream. `last` is the time of the last event, in Unix seconds. */
function interrupted(last: number, cause?: unknown): SwarmError {
  const reason = cause === undefined ? "" : `: ${messageOf(cause)}`;
  return unavailable(
    `swarmd ended the stream of events${reason}. To continue where it ended: swarm events --since ${last}`,
    { cause },
  );
}
