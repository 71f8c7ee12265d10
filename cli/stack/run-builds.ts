/** Runs build jobs in parallel, and decides which of their output the user sees. */
import type { BuildJob } from "../../compose/build-plan.ts";
import { optionValues } from "../../compose/build.ts";
import { linked } from "../../lib/abort.ts";
import { Limit } from "../../lib/limit.ts";
import { quietly } from "../compose/quietly.ts";
import type { Context, Output } from "../context.ts";

/** The most builds that run at once. Each may use all processors and much memory, and a node that builds also runs services. */
const PARALLEL_BUILDS_MAX = 3;

/**
 * The first failure cancels the other jobs. A job's `log` is shown only if it fails, unless `--progress` or
 * `BUILDKIT_PROGRESS` asks for it, or there is only one job on a terminal. Jobs whose logs are shown run one at a
 * time.
 */
export async function runBuilds(
  jobs: readonly BuildJob[],
  context: Context,
  run: (job: BuildJob, context: Context, log: Output) => Promise<void>,
): Promise<void> {
  const styles = jobs.map(
    ({ build }) => optionValues(build, "progress").at(-1) ?? context.env["BUILDKIT_PROGRESS"],
  );
  const isShown =
    styles.includes("plain") || styles.includes("tty") || (context.err.isTTY && jobs.length === 1);
  const limit = new Limit(isShown ? 1 : PARALLEL_BUILDS_MAX);
  using link = linked(context.signal);
  const own = { ...context, signal: link.signal };
  const attempt = (job: BuildJob): Promise<void> =>
    quietly(
      { quiet: !isShown },
      own,
      ({ err: log }) =>
        run(job, own, log).catch((error: unknown) => {
          // The log of a cancelled job would hide the cause.
          if (link.signal.aborted) return;
          link.abort(error);
          throw error;
        }),
      "err",
    );
  const ends = new Map<BuildJob, Promise<void>>();
  for (const job of jobs) {
    const ready = Promise.all(job.after.flatMap((other) => ends.get(other) ?? []));
    ends.set(
      job,
      ready.then(() => limit.run(() => attempt(job), link.signal)),
    );
  }
  await Promise.allSettled(ends.values());
  link.signal.throwIfAborted();
}
