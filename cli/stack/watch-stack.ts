import { send, type Api } from "../../client/api.ts";
import { isJobSpec } from "../../contract/views/mode.ts";
import { waitForStack, type ServiceProgress } from "../../client/stack/watch.ts";
import { releaseText } from "../../contract/views/rollout.ts";
import { byName } from "../../lib/by-name.ts";
import { realDeadline } from "../../lib/deadline.ts";
import { failedPrecondition, onCode } from "../../lib/errors.ts";
import type { Deployed } from "../../contract/api/stack-types.ts";
import { withShortNames } from "../compose/short-hints.ts";
import type { Context } from "../context.ts";
import { QuietExit } from "../exit.ts";
import { adviceOn, warnOfTasks } from "../progress/advice.ts";
import { openDisplay } from "../progress/display.ts";
import { failureAdvice } from "../progress/failure.ts";
import { STEPS_TOTAL, type ProgressLine, type ProgressView } from "../progress/render.ts";
import { EXIT_UNPLACEABLE } from "../progress/watch.ts";
import { printable } from "../render/printable.ts";
import { workOf } from "../work.ts";
import { isStopped } from "../../contract/views/stopped.ts";

const EXIT_FAILED = 1;

interface StackWatch {
  /** Whether the user asked for a rollback. @default false */
  readonly isRollback?: boolean;
  /** The name of the stack, if the services form one. @default none */
  readonly stack?: string;
  /**
   * Whether the user is in the folder of `stack`, where `web` can stand for `shop_web`.
   * @default false
   */
  readonly isInProject?: boolean | undefined;
  /** After this time the command fails, while the deployment continues. @default no limit */
  readonly limitSeconds?: number | undefined;
  /** Without a terminal, prints only what happens to the services, and no totals. @default false */
  readonly isBrief?: boolean;
  /** Called if all services run, before the lines that say so. */
  readonly beforeResult?: (() => Promise<void>) | undefined;
  /** Returns advice on rolling back, which is printed unless all services run. */
  readonly wayBack?: () => Promise<string | undefined>;
}

/**
 * Shows services converging, all at once, and ends with the result for each. Throws {@link QuietExit} when one failed
 * or fits nowhere. Ctrl-C stops watching, not the deployment.
 */
export async function watchStack(
  api: Api,
  deployed: readonly Deployed[],
  context: Context,
  options: StackWatch = {},
): Promise<void> {
  const { isRollback = false, stack, isInProject, limitSeconds, wayBack } = options;
  const isBrief = options.isBrief && !context.out.isTTY;
  const told = new Set<string>();
  const changed = new Set(deployed.flatMap(({ Name, Changed }) => (Changed ? Name : [])));
  const display = openDisplay(context);
  const names = deployed.map(({ Name }) => Name);
  const advise = (lines: readonly string[]): void =>
    display.print(
      isInProject && stack ? lines.map((line) => withShortNames(line, stack, names)) : lines,
    );
  const show = async (services: readonly ServiceProgress[]): Promise<void> => {
    for (const { name, rollout } of services) {
      if (!rollout?.Trouble || told.has(`${name} ${rollout.Trouble.Kind}`)) continue;
      told.add(`${name} ${rollout.Trouble.Kind}`);
      advise(await adviceOn(rollout.Trouble, rollout.Service, api));
    }
    display.show((isBrief ? eventsOf : viewOf)(services, changed));
  };
  const late = failedPrecondition(
    `not all services run after ${limitSeconds} seconds, and the deployment goes on. Next: swarm compose ps`,
  );
  using limit = limitSeconds
    ? realDeadline(context.clock, limitSeconds * 1_000, context.signal, late)
    : undefined;
  const work = { ...workOf(api, context), signal: limit?.signal ?? context.signal };
  try {
    const services = await waitForStack(work, deployed, show, isRollback);
    for (const { state, rollout, reason } of services)
      if (state === "failed" && rollout)
        advise(await failureAdvice(api, rollout.Service, reason, false));
    const hasFailed = services.some(({ state }) => state !== "running");
    const served = hasFailed && stack ? await stillServed(api, stack) : [];
    if (served.length > 0) display.print(served);
    const hint = hasFailed && (await wayBack?.());
    if (hint) display.print([hint]);
    if (!hasFailed) await options.beforeResult?.();
    await warnOfTasks(
      api,
      services.flatMap(({ rollout }) => rollout?.Service ?? []),
      context,
    );
    end(services, context);
  } catch (error) {
    if (!context.signal.aborted) throw error;
    context.err.write('\nThe deployment continues. "swarm stack ps" shows its state.\n');
  }
}

/** One sentence for each domain and port that an old service keeps serving until its successor is ready for it. */
async function stillServed(api: Api, name: string): Promise<readonly string[]> {
  const found = await send(api, "GET /skep/v1/stacks/:name", { name }).catch(onCode(undefined));
  return (found?.Handovers ?? []).map((text) => `${text}.`);
}

const hasEnded = ({ rollout }: ServiceProgress): boolean => rollout?.IsComplete === true;

/** Whether a job counts as complete without a run, as after a rollback. */
const isSkipped = ({ rollout }: ServiceProgress): boolean =>
  rollout?.Service.JobStatus?.Completions !== undefined;

function end(services: readonly ServiceProgress[], { out }: Context): void {
  const bad = services.filter(({ state }) => state !== "running");
  if (bad.length === 0) {
    for (const { name, rollout } of services) {
      const release = rollout && releaseText(rollout.Service);
      if (release !== undefined) out.write(`${name}: ${printable(release)}\n`);
    }
    const stopped = services.filter(({ rollout }) => rollout && isStopped(rollout.Service.Spec));
    for (const { name } of stopped) out.write(`${name} is stopped.\n`);
    const complete = services.filter((one) => hasEnded(one) && !stopped.includes(one));
    for (const one of complete)
      out.write(`${one.name} ${isSkipped(one) ? "does not run again" : "has completed"}.\n`);
    const count = services.length - complete.length - stopped.length;
    const other = count < services.length ? "other " : "";
    if (count > 0 || other === "")
      out.write(
        count === 1 ? `The ${other}service runs.\n` : `All ${count} ${other}services run.\n`,
      );
    return;
  }
  for (const { name, state, reason } of bad) out.write(`${name} ${state}: ${printable(reason)}\n`);
  throw new QuietExit(bad.some(({ state }) => state === "failed") ? EXIT_FAILED : EXIT_UNPLACEABLE);
}

function lineOf(progress: ServiceProgress, isUpdate: boolean): ProgressLine {
  const { name, state, done, total, rollout } = progress;
  const { Service: service, Trouble: trouble } = rollout ?? {};
  if (hasEnded(progress))
    return { id: name, text: isSkipped(progress) ? "skipped" : "complete", step: STEPS_TOTAL };
  // While an update is rolled back, show no task counts: they would be those of the old release, and read like a
  // success.
  const isUndone = isUpdate && service?.UpdateStatus?.State?.startsWith("rollback_");
  if (isUndone && state !== "running")
    return { id: name, text: state === "converging" ? "rolling back" : "rolled back", step: 0 };
  const waiting = service?.PreStart && releaseText(service);
  if (waiting) return { id: name, text: waiting, step: 0 };
  if (trouble) return { id: name, text: trouble.Text, step: 0 };
  const step = total === 0 ? STEPS_TOTAL : Math.round((STEPS_TOTAL * done) / total);
  const isWatched = state === "converging" && total > 0 && done === total;
  const word = isWatched ? ", watched" : isUpdate && done < total ? " updated" : "";
  return { id: name, text: `${done}/${total}${word}`, step };
}

/** The counts leave out old replicas that still serve, so during an update they must not read as an outage. */
function viewOf(services: readonly ServiceProgress[], changed: ReadonlySet<string>): ProgressView {
  const isUpdate = ({ name, rollout }: ServiceProgress): boolean =>
    rollout !== undefined &&
    changed.has(name) &&
    !isJobSpec(rollout.Service.Spec) &&
    Boolean(rollout.Service.PreviousSpec ?? rollout.Service.UpdateStatus);
  const isUnderWay =
    services.some(isUpdate) && services.some(({ state }) => state === "converging");
  const done = services.filter(({ state }) => state === "running").length;
  const verb = isUnderWay || services.some(hasEnded) ? "are up to date" : "run";
  return {
    overall: `${done} of ${services.length} services ${verb}`,
    lines: services.map((one) => lineOf(one, isUpdate(one))).toSorted((a, b) => byName(a.id, b.id)),
    note: undefined,
    verify: undefined,
  };
}

/** The brief view for output without a terminal. It leaves out totals, services to which nothing happens, and counts of 0. */
function eventsOf(
  services: readonly ServiceProgress[],
  changed: ReadonlySet<string>,
): ProgressView {
  const hasNews = ({ name, state, done, rollout }: ServiceProgress): boolean =>
    rollout?.Trouble !== undefined ||
    (changed.has(name) && done > 0) ||
    (state === "converging" && done > 0);
  const holds = ({ rollout }: ServiceProgress): boolean => Boolean(rollout?.Service.PreStart);
  const view = viewOf(
    services.filter((one) => hasNews(one) || holds(one)),
    changed,
  );
  return { ...view, overall: "" };
}
