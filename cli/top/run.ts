import { linked, onAbort } from "../../lib/abort.ts";
import { every, sleep } from "../../lib/clock.ts";
import { readHealth } from "../../client/calls/health.ts";
import { followSwarm, type Followed } from "../../client/follow/follow.ts";
import { Mirror } from "../../client/follow/mirror.ts";
import type { Api } from "../../client/api.ts";
import type { Focus } from "../../client/follow/large-swarm.ts";
import { leaderlessText } from "../../client/views/quorum.ts";
import type { Swarm } from "../../contract/views/swarm.ts";
import type { Finding } from "../../contract/api/skep-types.ts";
import type { Task } from "../../contract/api/types.ts";
import type { Context } from "../context.ts";
import { verdictsOn } from "../progress/advice.ts";
import { draw, picture } from "./core/draw.ts";
import { listsOf, type Known } from "./core/lists.ts";
import { press, START, withLog, type Action, type Shown, type State } from "./core/state.ts";
import { LogTail } from "./log.ts";
import { listen, Screen } from "./screen.ts";
import { UsageMeter } from "./usage.ts";

const REDRAW_MS = 1_000;

/** How long one snapshot waits for the usage of tasks, milliseconds: two samples are a second apart. */
const USAGE_WAIT_MS = 3_000;

async function readSwarm(api: Api): Promise<Omit<Known, "usage" | "now">> {
  const [swarm, { Findings: findings }] = await Promise.all([
    new Mirror(api, () => undefined).refresh(),
    readHealth(api, false, true),
  ]);
  return { swarm, findings, changes: await smallestChanges(api, findings) };
}

/** The tasks whose usage adds up to that of the nodes; none if only some are known. */
function measurable({ tasks, loads }: Swarm): readonly Task[] {
  return loads ? [] : tasks;
}

/** The service or node whose tasks or log are open. */
function focusOf({ views }: State): Focus | undefined {
  return views.flatMap((view) => ("subject" in view ? view.subject : []))[0];
}

export async function printPicture(api: Api, context: Context): Promise<void> {
  const { clock, out, signal } = context;
  const found = await readSwarm(api);
  const meter = new UsageMeter(api, context);
  meter.measure(measurable(found.swarm));
  using waiting = linked(signal);
  await Promise.race([meter.complete(), sleep(clock, USAGE_WAIT_MS, waiting.signal)]);
  waiting.abort();
  const { usage } = meter;
  meter.close();
  const warning = leaderlessText(found.swarm.nodes, found.findings);
  if (warning) context.err.write(`WARNING: ${warning}\n`);
  out.write(picture(listsOf({ ...found, usage, now: clock.now() })));
}

/** Shows the swarm on the whole terminal, until the user leaves or `context.signal` aborts. */
export async function showTop(api: Api, context: Context): Promise<void> {
  const { clock, env, terminal, signal } = context;
  let found = await readSwarm(api);
  const meter = new UsageMeter(api, context);
  const logs = new LogTail(api);
  const screen = new Screen(terminal);
  let state = START;
  let error = "";
  const look = (): Shown => {
    meter.measure(measurable(found.swarm));
    const known: Known = { ...found, usage: meter.usage, now: clock.now() };
    return { known, lists: listsOf(known) };
  };
  let shown = look();

  let isOpen = true;
  let refocus = (): void => {};

  const redraw = (): void => {
    const canvas = { ...terminal.size(), isColoured: !env["NO_COLOR"] };
    if (isOpen) screen.draw(draw(state, shown, error, canvas));
  };
  const refresh = (): void => {
    shown = look();
    redraw();
  };
  const reopen = (): void => {
    screen.open();
    redraw();
  };

  using link = linked(signal);
  const releases: (() => void)[] = [];
  try {
    await new Promise<void>((resolve, reject) => {
      /** An error in a listener would end the process before the terminal is restored. */
      const safely =
        <A extends readonly unknown[]>(work: (...given: A) => void) =>
        (...given: A): void => {
          try {
            work(...given);
          } catch (cause) {
            reject(cause);
          }
        };
      const act = (action: Action): void => {
        if (action.kind === "leave") resolve();
        else if (action.kind === "suspend") {
          screen.close();
          terminal.suspend();
          reopen();
        } else {
          const { subject } = action;
          const show = safely((lines: readonly string[]) => {
            state = withLog(state, subject, lines);
            redraw();
          });
          logs.read(subject, found.swarm).then(show, reject);
        }
      };
      const onKey = safely((key: string) => {
        const { state: next, action } = press(state, key, shown);
        const isRefocused = focusOf(next) !== focusOf(state);
        state = next;
        if (isRefocused) refocus();
        redraw();
        if (action) act(action);
      });
      const onChanges = safely((changes: Known["changes"]) => {
        found = { ...found, changes };
        if (isOpen) refresh();
      });
      const onFollowed = (next: Followed): void => {
        const { swarm = found.swarm, findings = found.findings } = next;
        if (findings !== found.findings) smallestChanges(api, findings).then(onChanges, reject);
        found = { ...found, swarm, findings };
        error = next.error ?? "";
        refresh();
      };
      const onResize = (): void => {
        screen.clear();
        redraw();
      };
      reopen();
      releases.push(
        listen(terminal, onKey, resolve),
        terminal.onResize(safely(onResize)),
        terminal.onContinue(safely(reopen)),
        every(clock, REDRAW_MS, safely(refresh)),
      );
      releases.push(onAbort(link.signal, resolve));
      const focus = (): Focus | undefined => focusOf(state);
      refocus = followSwarm({ api, clock, focus, signal: link.signal }, safely(onFollowed));
    });
  } finally {
    screen.close();
    isOpen = false;
    link.abort();
    for (const release of releases) release();
    meter.close();
  }
}

/** Maximum number of services whose pending tasks the scheduler is asked about per refresh. */
const ASKED_MAX = 10;

/** The smallest change that would make pending tasks schedulable, by service id. */
async function smallestChanges(
  api: Api,
  findings: readonly Finding[],
): Promise<ReadonlyMap<string, string>> {
  const asked = findings.filter(({ Code }) => Code === "tasks-unscheduled").slice(0, ASKED_MAX);
  const answers = asked.map(async ({ Subject, TaskID: ID = "" }) => {
    return [Subject.ID, (await verdictsOn(api, { ID }))?.SmallestChange ?? ""] as const;
  });
  return new Map(await Promise.all(answers));
}
