import { join } from "node:path";
import type { Logger } from "../../lib/log.ts";
import { openProjectRig } from "./project-rig.ts";
import type { Ending, World } from "./harness.ts";

/** A project rig for the commands of `swarm compose`. Its tasks run at once, and do nothing. */
export async function openComposeRig(log?: Logger) {
  const rig = await openProjectRig(log);
  const compose = (line: string, expected: Ending = 0, world: World = {}): Promise<string> =>
    rig.swarm(`compose -f ${join(rig.root, rig.file)} ${line}`, expected, world);
  return {
    ...rig,
    compose,
    /** Writes the project's file, whose text goes on from its key `services`. */
    project: (services: string) => rig.write(rig.file, `services:\n${services}\n`),
    /** Like `swarm up --no-wait`, which does not wait, and asks no registry. */
    deploy: (words = "", expected: Ending = 0, world: World = {}): Promise<string> =>
      rig.swarm(
        `up --no-wait --resolve-image never -f ${join(rig.root, rig.file)} ${words}`,
        expected,
        world,
      ),
    /** The deployed services by their keys, sorted. */
    async names(): Promise<string> {
      const names = (await rig.specs()).map(({ Name = "" }) => Name.replace(/^shop_/, ""));
      return names.toSorted().join(" ");
    },
  };
}

export type ComposeRig = Awaited<ReturnType<typeof openComposeRig>>;
