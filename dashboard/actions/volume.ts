import { callTo } from "../../client/api.ts";
import { removeVolume, type VolumeRef } from "../../client/calls/inventory.ts";
import { linesOf } from "../../client/transport/lines.ts";
import { isUnused, userName } from "../../client/views/inventory.ts";
import { nodeName, serviceName, type Swarm } from "../../client/views/swarm.ts";
import { sentText, stepText } from "../../client/views/work-progress.ts";
import type { NodeVolume } from "../../contract/api/data-types.ts";
import { SwarmError, unavailable } from "../../lib/errors.ts";
import { chunksOf, ENDED, fetchCall, save } from "../api.ts";
import { sizeText } from "../core/text.ts";
import type { OperationLine } from "../server/calls.ts";
import { swarmLine, type Action, type ActionWork } from "./action.ts";

/** Shows the steps of an operation until it ends. */
async function follow(response: Response, { onStep, onWarning }: ActionWork): Promise<void> {
  for await (const text of linesOf(chunksOf(response))) {
    const { Progress, Warning, Error: error, Done } = JSON.parse(text) as OperationLine;
    if (Done) return;
    if (error !== undefined) throw new SwarmError("aborted", error);
    if (Warning !== undefined) onWarning(Warning);
    if (Progress?.Step === "kept") onWarning(stepText(Progress));
    else if (Progress) onStep(stepText(Progress) + sentText(Progress));
  }
  throw unavailable(ENDED);
}

function move(user: NodeVolume["Users"][number], others: readonly string[]): Action {
  const replica = userName(user);
  const choices = others.map((name) => [name, name] as const);
  return {
    label: "Move",
    title: `Move ${replica} with its volumes`,
    needs: "POST /skep/v1/services/:id/move",
    fields: [
      { name: "to", label: "To node", choices, value: others[0] ?? "" },
      {
        name: "overwrite",
        label: "Replace data that the node has in these volumes",
        kind: "check",
      },
    ],
    affects: [
      "The data is copied while the replica runs. It is then stopped for a last copy, and starts on the other node.",
      "Closing this page cancels the move.",
    ],
    command: (values) =>
      swarmLine(`service move${values("overwrite") && " --overwrite"} --to`, values("to"), replica),
    async run(values, work) {
      const body = { Slot: user.Slot, Node: values("to"), Overwrite: values("overwrite") !== "" };
      await follow(
        await fetchCall(
          callTo("POST /skep/v1/services/:id/move", { id: user.Service, body }),
          work.signal,
        ),
        work,
      );
    },
  };
}

function backUp(volume: VolumeRef, node: string, isUsed: boolean): Action {
  const file = `${volume.name}.tar`;
  const stop = {
    name: "stop",
    label: "Stop its replicas meanwhile, so that no file changes",
    kind: "check",
  } as const;
  return {
    label: "Back up",
    title: `Back up volume ${volume.name} on ${node}`,
    needs: "POST /skep/v1/volumes/:name/backup",
    fields: isUsed ? [stop] : [],
    affects: [
      `Your browser saves ${file} when it is complete. For many gigabytes, use the command.`,
    ],
    command: (values) =>
      swarmLine(`volume backup${values("stop") && " --stop"} --node`, node, volume.name, file),
    async run(values, { signal, onStep }) {
      const body = { Stop: values("stop") !== "" };
      const { name, ...query } = volume;
      const call = callTo("POST /skep/v1/volumes/:name/backup", { name, query, body });
      const response = await fetchCall(call, signal);
      onStep(`Downloading ${file}`);
      save(await response.blob(), file);
    },
  };
}

export function volumeActions(volume: NodeVolume, { nodes, services }: Swarm): readonly Action[] {
  const { Name: name, NodeID, Runtime: runtime, Users, IsLocal, Size } = volume;
  if (volume.IsReachable === false) return [];
  const ref = { name, node: NodeID, runtime };
  const own = nodes.find(({ ID }) => ID === NodeID);
  const node = own ? nodeName(own) : NodeID;
  const others = nodes
    .filter(
      (one) => one !== own && one.Status.State === "ready" && one.Spec.Availability === "active",
    )
    .map(nodeName);
  const [user, second] = Users.filter(({ HasLeft }) => !HasLeft);
  const service = services.find((one) => serviceName(one) === user?.Service);
  const isMovable = IsLocal && !second && service?.Spec.Mode?.Replicated && others.length > 0;
  const remove: Action = {
    label: "Remove",
    title: `Remove volume ${name} on ${node}`,
    needs: "DELETE /skep/v1/volumes/:name",
    isDestructive: true,
    affects: [
      `Its data${Size < 0 ? "" : `, ${sizeText(Size)},`} is deleted and cannot be recovered.`,
      ...(volume.Prune === "outdated" ? [] : ["It may be the only copy of that data."]),
    ],
    command: () => swarmLine("volume rm --node", node, name),
    run: (_, { api }) => removeVolume(api, ref),
  };
  return [
    ...(user && isMovable ? [move(user, others)] : []),
    ...(IsLocal
      ? [
          backUp(
            ref,
            node,
            Users.some(({ TaskID }) => TaskID !== ""),
          ),
        ]
      : []),
    ...(isUnused(volume) ? [remove] : []),
  ];
}
