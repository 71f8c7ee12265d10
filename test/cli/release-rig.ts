import { resolve } from "node:path";
import { splitWords } from "../../lib/words.ts";
import { containersOf } from "../../model/containers.ts";
import { TaskState, type Task } from "../../proto/generated.ts";
import { openTeamCluster } from "../api/team-cluster.ts";
import { assertEnding, runSwarm, type Ending } from "./harness.ts";

export const QUICK = "update_config: { monitor: 50ms }";

const imageOf = (task: Task): string => containersOf(task.spec)[0]!.image;

/** A cluster in this process to which `swarm` deploys the stack `app`. The tasks of images in `failing` end at once. */
export async function openReleaseRig() {
  const teams = await openTeamCluster();
  const { cluster } = teams;
  const failing = new Map<string, TaskState>();
  const files: Record<string, string> = {};
  const runs: string[] = [];
  cluster.fate = (task) => {
    const state = failing.get(imageOf(task));
    return state === undefined ? undefined : { ends: { state, afterMs: 0 } };
  };
  cluster.store.onCommit(({ events }) => {
    for (const event of events)
      if (event.kind === "task" && event.object.jobIteration)
        if (
          event.object.status?.state === TaskState.RUNNING &&
          event.old?.status?.state !== TaskState.RUNNING
        )
          runs.push(imageOf(event.object));
  });

  async function swarm(line: string, expected: Ending = 0): Promise<string> {
    const env = { SWARM_HOST: cluster.server.addresses[0]! };
    const run = await runSwarm(splitWords(line), undefined, { env, files });
    return assertEnding(run, expected, line);
  }

  return {
    ...teams,
    failing,
    swarm,
    /** Writes a file that the Compose file refers to. */
    write: (path: string, text: string) => void (files[resolve(path)] = text),
    /** The images of the jobs and init steps that have run since the last call. */
    runs: () => runs.splice(0),
    /** `services` is the Compose file from below its key `services`. */
    deploy(services: string, expected: Ending = 0, flags = ""): Promise<string> {
      files["file"] = `services:\n${services}`;
      return swarm(`stack deploy -c file --resolve-image never ${flags} app`, expected);
    },
  };
}

export type ReleaseRig = Awaited<ReturnType<typeof openReleaseRig>>;
