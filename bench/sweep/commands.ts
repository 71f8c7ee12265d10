/** Everyday commands that `docker` and `swarm` both have. */
import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Operation, Series } from "./measure.ts";
import { NOWHERE, TALKER } from "./objects.ts";

const STACK_SERVICES = 30;
const OUTPUT_BYTES_MAX = 64 << 20;

const run = promisify(execFile);

/** Runs the target's command. Its words are split at spaces, and `words` follow as they are. */
export function command(line: string, ...words: readonly string[]): Operation {
  return ({ program, socketPath, image }) => {
    const args = ["-H", `unix://${socketPath}`, ...line.replace("IMAGE", image).split(" ")];
    return () => run(program, [...args, ...words], { maxBuffer: OUTPUT_BYTES_MAX });
  };
}

function stackFile(image: string, release: string): string {
  const service = {
    image,
    environment: { RELEASE: release },
    deploy: { placement: { constraints: [NOWHERE] } },
  };
  const names = Array.from({ length: STACK_SERVICES }, (_, n) => [`s${n}`, service] as const);
  return JSON.stringify({ version: "3.8", services: Object.fromEntries(names) });
}

/** @param directory takes the files that the commands read */
export async function commandsIn(directory: string, image: string): Promise<readonly Series[]> {
  const deploy = async (release: string): Promise<Operation> => {
    const file = join(directory, `stack${release}.json`);
    await writeFile(file, stackFile(image, release));
    return command("stack deploy --detach --resolve-image never -c", file, "shop");
  };
  const secret = join(directory, "secret");
  await writeFile(secret, "password");
  return [
    {
      count: 1,
      operations: {
        "nodes/list": command("node ls"),
        "services/list": command("service ls"),
        "services/by-name": command("service ls --filter name=service7"),
        "services/inspect": command("service inspect service7"),
        "services/ps": command("service ps service7"),
        "logs/all": command(`service logs ${TALKER}`),
        "secrets/list": command("secret ls"),
        "networks/list": command("network ls"),
        "stacks/list": command("stack ls"),
        "stacks/services": command("stack services stack1"),
        "stacks/ps": command("stack ps stack1"),
      },
    },
    {
      changes: true,
      count: 1,
      operations: {
        "services/create": command(
          `service create --detach --no-resolve-image --name new --constraint ${NOWHERE} IMAGE`,
        ),
        "services/scale": command("service scale --detach new=3"),
        "services/update": command("service update --detach --env-add MODE=test new"),
        "services/remove": command("service rm new"),
      },
    },
    {
      changes: true,
      count: 1,
      operations: {
        "secrets/create": command("secret create new", secret),
        "secrets/remove": command("secret rm new"),
      },
    },
    {
      changes: true,
      count: 1,
      operations: {
        "stacks/deploy": await deploy("1"),
        "stacks/unchanged": await deploy("1"),
        "stacks/update": await deploy("2"),
        "stacks/remove": command("stack rm --detach shop"),
      },
    },
  ];
}
