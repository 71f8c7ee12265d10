/** Reads the values of secrets, which no API returns, from inside a task of the old swarm. */
import { readNode, writeNode } from "../../calls/nodes.ts";
import { removeIfThere } from "../../calls/remove.ts";
import { createService } from "../../calls/services.ts";
import { tasksOf } from "../../calls/tasks.ts";
import { nodeName } from "../../../contract/views/swarm.ts";
import type { Host } from "../../hosts/host.ts";
import { listNodes } from "../../hosts/membership.ts";
import { until } from "../../hosts/until.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { Node, SecretOrConfig } from "../../../contract/api/types.ts";
import { failedPrecondition, SwarmError } from "../../../lib/errors.ts";
import { shellWord } from "../../../lib/words.ts";
import type { Migration } from "../move.ts";
import { READER_SERVICE } from "../read-swarm.ts";
import { emptyImage } from "./empty-image.ts";
import { send } from "../../api.ts";

/** Maximum number of secrets per task. Each has up to 500 KB. */
const BATCH = 50;

/** The task ends by itself after this time, if the command is killed. */
const LIFE_SECONDS = "300";

/** The image is empty, and the task runs the host's own programs: so no foreign code sees a secret. */
const LIST_DIRECTORIES =
  "for directory in /usr /bin /lib /lib64; do [ ! -d $directory ] || echo $directory; done";

function readerSpec(
  nodeId: string,
  [Image, ...directories]: readonly string[],
  secrets: readonly SecretOrConfig[],
): ServiceSpec {
  return {
    Name: READER_SERVICE,
    TaskTemplate: {
      ContainerSpec: {
        Image,
        Command: ["/bin/sleep", LIFE_SECONDS],
        StopSignal: "SIGKILL",
        CapabilityDrop: ["ALL"],
        Mounts: directories.map((path) => ({
          Type: "bind",
          Source: path,
          Target: path,
          ReadOnly: true,
        })),
        Secrets: secrets.map(({ ID, Spec }, at) => ({
          SecretID: ID,
          SecretName: Spec.Name,
          File: { Name: `${at}`, UID: "0", GID: "0", Mode: 0o400 },
        })),
      },
      LogDriver: { Name: "none" },
      RestartPolicy: { Condition: "none" },
      Placement: { Constraints: [`node.id==${nodeId}`] },
    },
  };
}

/** An active node, a manager if possible. If there is none, activating the last manager is safe: no task runs. */
async function readerNode(move: Migration): Promise<Node> {
  const manager = move.oldManager;
  const active = (await listNodes(manager)).filter(
    ({ Spec, Status }) => Spec.Availability === "active" && Status.State === "ready",
  );
  const found =
    active.find((node) => nodeName(node) === move.last.hostname) ??
    active.find(({ Spec }) => Spec.Role === "manager") ??
    active[0];
  if (found) return found;
  const self = await readNode(manager, "self");
  await writeNode(manager, self, { ...self.Spec, Availability: "active" });
  return self;
}

async function readBatch(
  move: Migration,
  host: Host,
  spec: ServiceSpec,
): Promise<readonly string[]> {
  const manager = move.oldManager;
  await removeIfThere(manager, "services", READER_SERVICE);
  const { ID } = await createService(manager, spec);
  try {
    let container = "";
    await until(move.work, async () => {
      const {
        State = "new",
        Err = "",
        ContainerStatus,
      } = (await tasksOf(manager, ID))[0]?.Status ?? {};
      const text = `the task that reads the secrets is ${State}: ${Err}`;
      if (State === "rejected" || State === "failed")
        throw failedPrecondition(`${text}. Supply them with --secret NAME=FILE`);
      container = ContainerStatus?.ContainerID ?? "";
      return State === "running" || text;
    });
    const files = spec.TaskTemplate.ContainerSpec?.Secrets?.map((_, at) => at) ?? [];
    const print = `for file in ${files.join(" ")}; do base64 /run/secrets/$file; echo .; done`;
    const text = await host.run(
      `docker exec ${shellWord(container)} /bin/sh -ec ${shellWord(print)}`,
    );
    const values = text.replaceAll("\n", "").split(".").slice(0, -1);
    if (values.length !== files.length)
      throw new SwarmError("internal", `${values.length} of ${files.length} secrets were read`);
    return values;
  } finally {
    if (!move.work.signal.aborted) await removeIfThere(manager, "services", ID);
  }
}

export async function readSecrets(move: Migration): Promise<void> {
  for (const [name, file] of Object.entries(move.record.settings.secretFiles))
    move.secrets.set(name, (await move.work.readFile(file)).toString("base64"));
  const wanted = new Set(move.snapshot.secrets.map(({ Name }) => Name));
  const missing = (await send(move.oldManager, "GET /secrets")).filter(
    ({ Spec }) => wanted.has(Spec.Name) && !move.secrets.has(Spec.Name),
  );
  if (missing.length === 0) return;
  const node = await readerNode(move);
  const host = move.host(move.node(nodeName(node)));
  const directories = (await host.run(LIST_DIRECTORIES)).split("\n").filter(Boolean);
  const found = [await emptyImage(host), ...directories];
  for (let at = 0; at < missing.length; at += BATCH) {
    const batch = missing.slice(at, at + BATCH);
    const values = await readBatch(move, host, readerSpec(node.ID, found, batch));
    for (const [index, { Spec }] of batch.entries())
      move.secrets.set(Spec.Name, values[index] ?? "");
  }
}

/** Removes a task that an interrupted command has left in a swarm that stays in use. */
export async function removeReader(move: Migration): Promise<void> {
  await removeIfThere(await move.newManager(), "services", READER_SERVICE);
}
