/** Where `swarm compose` differs from Compose on purpose. docs/deploying.md has the same list. */
import type { Outcome } from "./player.ts";
import { ONE_SHOT, type Step } from "./sequences.ts";

interface Difference {
  /** As in the document, with the reason. */
  readonly text: string;
  /** The line that Skep gets instead. */
  readonly line?: (step: Step) => string;
  /** Whether Skep must exit with 1 and change nothing, given the facts before the step. Compose does not get such a step. */
  readonly refuses?: (step: Step, before: readonly string[]) => boolean;
  /** Whether it shows in this step. The two projects then differ, so the later steps are not compared. */
  readonly parts?: (
    step: Step,
    compose: Outcome,
    skep: Outcome,
    earlier: readonly Step[],
  ) => boolean;
  /** Whether a fact that holds only under Compose is excused. */
  readonly excuses?: (fact: string, step: Step) => boolean;
}

const isRunning = (fact: string): boolean => / (has started|still runs)$/.test(fact);

export const DIFFERENCES: readonly Difference[] = [
  {
    text: "`down --volumes` asks first, or needs `--yes`, because it deletes data on servers.",
    line: ({ verb, line }) => (verb === "down" ? line.replace(" -v", " -v --yes") : line),
  },
  {
    text: "`up -d` waits until the services run, and exits with 1 if they fail, so that a script does not take a failed release for a good one.",
  },
  {
    text: "A directory such as `./data` is a volume, and your folder is not written to, because the nodes do not have it.",
  },
  {
    text: "`up` and `run` do not repeat a one-shot service that has completed and is unchanged, because deploying the same files again changes nothing.",
    excuses: (fact, { verb, line, services }) => {
      const isNamed = services.length === 0 || services.includes(ONE_SHOT);
      const isForced = isNamed && line.includes("--force-recreate");
      return fact.startsWith(`${ONE_SHOT} `) && (verb === "run" || (verb === "up" && !isForced));
    },
  },
  {
    text: "`cp` needs a running container, because a stopped service has none.",
    refuses: ({ verb, services: [service] }, before) =>
      verb === "cp" && !before.some((fact) => fact.startsWith(`${service} `) && isRunning(fact)),
  },
  {
    text: "`run` does not update a deployed dependency that has changed in the files, because a one-off command must not release a new database.",
    parts: ({ verb }, compose, skep) =>
      verb === "run" &&
      compose.said.includes(" Recreated") &&
      compose.facts.slice(0, 2).join() === skep.facts.slice(0, 2).join(),
  },
  {
    text: "`run` without `--detach` always removes its container, since its task ends with it. So none is left to keep `down --volumes` from deleting a volume.",
    parts: ({ verb }, compose, skep, earlier) =>
      verb === "down" &&
      /Volume \w+ Resource is still in use/.test(compose.said) &&
      compose.facts[0] === skep.facts[0] &&
      earlier.some((one) => one.verb === "run" && !one.line.includes("--rm")),
  },
  {
    text: "Stopped services can start after `down SERVICE`. Under Compose they fail, because it has removed their network.",
    parts: (_, { said }, { facts }) =>
      /network \w{64} not found/.test(said) && facts[0] === "exit status 0",
  },
];
