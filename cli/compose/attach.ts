/** What `swarm compose up` does without `--detach`: it shows the logs, and may stop the project when a container exits. */
import type { Option } from "commander";
import { listServices } from "../../client/calls/services.ts";
import { watchRollouts } from "../../client/progress/rollouts.ts";
import { hasEnded } from "../../contract/views/lifecycle.ts";
import { stackFilters } from "../../client/stack/stack-objects.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { failedPrecondition, isSwarmError } from "../../lib/errors.ts";
import { Scope } from "../../lib/scope.ts";
import type { Context } from "../context.ts";
import { QuietExit } from "../exit.ts";
import { boolFlag, listFlag, textFlag } from "../flags/option.ts";
import { printable } from "../render/printable.ts";
import { workOf } from "../work.ts";
import { tasksOfAll } from "./containers.ts";
import { printProjectLogs, type ProjectLogOptions } from "./logs.ts";
import { servicesNamed, type Project, type ProjectService } from "./project.ts";
import { changeState, deployedOf } from "./stopping.ts";

export interface AttachFlags extends Pick<ProjectLogOptions, "color" | "logPrefix" | "timestamps"> {
  readonly abortOnContainerExit?: boolean;
  readonly abortOnContainerFailure?: boolean;
  readonly attach?: readonly string[];
  readonly attachDependencies?: boolean;
  readonly exitCodeFrom?: string;
  readonly unattached?: readonly string[];
}

/** The status of a container that was killed, or that has none because it never ran. */
const EXIT_KILLED = 137;

export function attachFlags(): readonly Option[] {
  const unattached = listFlag("no-attach", "Do not show the logs of a service", "service");
  // Commander would take it for the negation of --attach.
  Object.assign(unattached, { negate: false, attributeName: () => "unattached" });
  const exclusive = [
    boolFlag("abort-on-container-exit", "Stop the services when a container exits"),
    boolFlag("abort-on-container-failure", "Stop the services when a container fails"),
    listFlag("attach", "Show only the logs of this service", "service"),
    boolFlag("attach-dependencies", "Also show the logs of what the named services depend on"),
    textFlag(
      "exit-code-from",
      "Stop the services when a container exits, and exit as this one did",
      "service",
    ),
    unattached,
    boolFlag("timestamps", "Show timestamps in the logs"),
  ];
  return [
    ...exclusive.map((option) =>
      option.conflicts(["detach", "wait", "skipsWait", "plan", "dryRun"]),
    ),
    boolFlag("no-color", "Do not colour the logs"),
    boolFlag("no-log-prefix", "Do not print the containers' names in the logs"),
  ];
}

export function isAborting(flags: AttachFlags): boolean {
  return Boolean(flags.abortOnContainerExit || flags.abortOnContainerFailure || flags.exitCodeFrom);
}

/**
 * Follows the services of an attached `up`. `begin` runs before the deployment, to note which tasks had ended earlier.
 */
export class Attachment {
  readonly #project: Project;
  readonly #services: readonly ProjectService[];
  readonly #shown: readonly ProjectService[];
  readonly #judged: ProjectService | undefined;
  readonly #flags: AttachFlags;
  readonly #context: Context;
  readonly #logs: ProjectLogOptions;
  #earlier: ReadonlySet<string> = new Set();

  /**
   * @param services those that are deployed, of which the command line has `named` some
   * @throws SwarmError `not-found` for a wrong name in a flag
   */
  constructor(
    project: Project,
    { named, services }: Readonly<Record<"named" | "services", readonly ProjectService[]>>,
    flags: AttachFlags,
    context: Context,
  ) {
    const find = (keys: readonly string[] = []) =>
      keys.length > 0 ? servicesNamed(project, keys) : [];
    const hidden = find(flags.unattached);
    const wanted = flags.attach ? find(flags.attach) : flags.attachDependencies ? services : named;
    this.#project = project;
    this.#services = services;
    this.#shown = wanted.filter((one) => !hidden.includes(one));
    [this.#judged] = find(flags.exitCodeFrom === undefined ? [] : [flags.exitCodeFrom]);
    if (this.#judged && !services.includes(this.#judged))
      throw failedPrecondition(
        `--exit-code-from names ${this.#judged.key}, which this command does not start`,
      );
    this.#flags = flags;
    this.#context = context;
    const { color, logPrefix, timestamps } = flags;
    this.#logs = {
      color,
      logPrefix,
      timestamps,
      since: new Date(context.clock.now()).toISOString(),
    };
  }

  async begin(): Promise<void> {
    const tasks = await tasksOfAll(this.#project.api, deployedOf(this.#services));
    this.#earlier = new Set(tasks.filter(hasEnded).map(({ ID }) => ID));
  }

  /** Prints what the services have written since the beginning. With `follow`, until they have ended or the user leaves. */
  async showLogs(follow: boolean): Promise<void> {
    const { err, signal } = this.#context;
    if (follow) err.write("Following the logs. Ctrl-C leaves the services running.\n");
    await printProjectLogs(
      this.#project,
      this.#shown,
      { ...this.#logs, follow, earlier: this.#earlier },
      this.#context,
    ).catch((error: unknown) => {
      // The exit status is that of the deployment, which has succeeded. A `QuietExit` means that the log has already
      // said which lines are missing.
      if (error instanceof QuietExit) return;
      if (signal.aborted || !isSwarmError(error)) throw error;
      err.write(`Warning: the logs cannot be shown: ${printable(error.message)}\n`);
    });
    if (signal.aborted) err.write('\nThe services keep running. "swarm stop" stops them.\n');
  }

  /** Follows the logs until a container exits, and then stops the services. Throws {@link QuietExit} for a status other than 0. */
  async abortOnExit(): Promise<void> {
    const { api } = this.#project;
    const names = new Set(this.#services.map(({ name }) => name));
    const all = await listServices(api, stackFilters(this.#project.name), false);
    const live = all.filter(({ Spec }) => names.has(Spec.Name ?? ""));
    let isStopped = false;
    const logs = {
      ...this.#logs,
      follow: true,
      expectsTasks: () => !isStopped,
      earlier: this.#earlier,
    };
    const scope = new Scope(this.#context.signal);
    scope.run((signal) =>
      printProjectLogs(this.#project, this.#shown, logs, this.#context, signal).catch(
        (error: unknown) => {
          // A `QuietExit` means that the log has already said that lines are missing. The exit status is the
          // container's.
          if (!(error instanceof QuietExit)) throw error;
        },
      ),
    );
    let first: Task | undefined;
    try {
      first = await this.#firstExit(live);
      this.#context.err.write("Aborting on container exit\n");
      await changeState(api, live, { Action: "stop" }, this.#context);
      isStopped = true;
      // The log ends by itself once nothing runs, after its last lines.
      await scope.join();
    } finally {
      await scope.close();
    }
    const judged = live.filter(({ Spec }) => Spec.Name === this.#judged?.name);
    const isFirstJudged = judged.length === 0 || judged.some(({ ID }) => ID === first?.ServiceID);
    // A service that was cut short, or never started, has not succeeded.
    const ends = isFirstJudged ? [first ?? []].flat() : await this.#exits(judged);
    const status =
      ends.length > 0 || isFirstJudged ? Math.max(0, ...ends.map(statusOf)) : EXIT_KILLED;
    if (status !== 0) throw new QuietExit(status);
  }

  async #exits(services: readonly Service[]): Promise<readonly Task[]> {
    const tasks = await tasksOfAll(this.#project.api, services);
    return tasks.filter((task) => hasEnded(task) && !this.#earlier.has(task.ID));
  }

  /** The first task that ends by itself and aborts the run; undefined if all have completed and none does. */
  async #firstExit(live: readonly Service[]): Promise<Task | undefined> {
    const { api } = this.#project;
    const { abortOnContainerFailure, abortOnContainerExit } = this.#flags;
    const states =
      abortOnContainerFailure && !abortOnContainerExit ? ["failed"] : ["failed", "complete"];
    const asked = { services: live.map(({ ID }) => ID) };
    for await (const rollouts of watchRollouts(workOf(api, this.#context), asked)) {
      const exits = await this.#exits(live);
      const exit = exits.find(({ Status }) => states.includes(Status.State));
      if (exit) return exit;
      if (rollouts.length < live.length) throw failedPrecondition("a service was removed");
      const stuck = rollouts.find(({ State }) => State === "failed" || State === "unplaceable");
      if (stuck)
        throw failedPrecondition(`${stuck.Service.Spec.Name} ${stuck.State}: ${stuck.Reason}`);
      if (rollouts.every(({ IsComplete }) => IsComplete) && exits.length > 0) break;
    }
    return undefined;
  }
}

function statusOf({ Status }: Task): number {
  if (Status.State === "complete") return 0;
  return Status.ContainerStatus?.ExitCode || (Status.State === "failed" ? 1 : EXIT_KILLED);
}
