import { callTo } from "../../client/api.ts";
import { removeVolume, type VolumeRef } from "../../client/calls/inventory.ts";
import { isUnused, userName } from "../../contract/views/inventory.ts";
import { nodeName, serviceName, type Swarm } from "../../contract/views/swarm.ts";
import type { NodeVolume } from "../../contract/api/data-types.ts";
import { isAnonymousName, isReplacedName } from "../../contract/local-volume.ts";
import { namesText } from "../../lib/counted.ts";
import { fetchCall, save } from "../api.ts";
import { volumeTitle } from "../core/names.ts";
import { sizeText } from "../core/text.ts";
import { swarmLine, type Action } from "./action.ts";
import { backUpNow } from "./backup.ts";

function move(
  user: NodeVolume["Users"][number],
  from: string,
  sharing: readonly string[],
  others: readonly string[],
  seen: string | undefined,
): Action {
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
      ...(sharing.length > 0
        ? [`Those that share the volume are stopped and moved too: ${namesText(sharing)}.`]
        : []),
      "The Volumes screen shows how it ends.",
    ],
    command: (values) =>
      swarmLine(`service move${values("overwrite") && " --overwrite"} --to`, values("to"), replica),
    async run(values, work) {
      const body = {
        Slot: user.Slot,
        From: from,
        Node: values("to"),
        Overwrite: values("overwrite") !== "",
      };
      await work.operate(
        callTo("POST /skep/v1/services/:id/move", { id: user.Service, query: { seen }, body }),
      );
    },
  };
}

function download(
  volume: VolumeRef & { readonly title: string },
  node: string,
  isUsed: boolean,
  wantsStop: boolean,
): Action {
  const file = `${isAnonymousName(volume.name) ? "volume" : volume.name}.tar`;
  const stop = {
    name: "stop",
    label: "Stop its replicas meanwhile, so that no file changes",
    kind: "check",
    value: wantsStop ? "on" : "",
  } as const;
  const risk = `Running replicas may change files of ${volume.title} while they are read, and a download does not report that. The backup of a database may be unusable then. For a consistent one, stop the replicas meanwhile.`;
  return {
    label: "Download",
    title: `Download volume ${volume.title} on ${node}`,
    isCancellable: true,
    needs: "POST /skep/v1/volumes/:name/backup",
    fields: isUsed ? [stop] : [],
    affects: [
      ...(isUsed ? [risk] : []),
      `Your browser saves ${file} when it is complete. For many gigabytes, use the command. Only swarm backup volume restore can restore that file.`,
    ],
    command: (values) =>
      swarmLine(`backup volume save${values("stop") && " --stop"} --node`, node, volume.name, file),
    async run(values, { signal, onStep }) {
      const body = { Stop: values("stop") !== "" };
      const { name } = volume;
      const query = { node: volume.node, runtime: volume.runtime };
      const call = callTo("POST /skep/v1/volumes/:name/backup", { name, query, body });
      const response = await fetchCall(call, signal);
      onStep(`Downloading ${file}`);
      save(await response.blob(), file);
    },
  };
}

export function volumeActions(volume: NodeVolume, swarm: Swarm): readonly Action[] {
  const { nodes, services } = swarm;
  const title = volumeTitle(volume, swarm);
  const { Name: name, NodeID, Runtime: runtime, Users, IsLocal, Size } = volume;
  if (volume.IsReachable === false || volume.IsBusy) return [];
  const ref = { name, node: NodeID, runtime };
  const own = nodes.find(({ ID }) => ID === NodeID);
  const node = own ? nodeName(own) : NodeID;
  const others = nodes
    .filter(
      (one) => one !== own && one.Status.State === "ready" && one.Spec.Availability === "active",
    )
    .map(nodeName);
  const users = Users.filter(({ HasLeft }) => !HasLeft);
  const user = users.find(({ Service }) =>
    services.some((one) => serviceName(one) === Service && one.Spec.Mode?.Replicated),
  );
  const saved = services.find((one) => serviceName(one) === users[0]?.Service);
  const seen = services.find((one) => serviceName(one) === user?.Service)?.Fingerprints?.Spec;
  const sharing = users.filter((one) => one !== user).map(userName);
  const isMovable = IsLocal && others.length > 0;
  const running = Users.filter(({ TaskID }) => TaskID !== "").map(({ Service }) => Service);
  const wantsStop = services.some(
    (one) => running.includes(serviceName(one)) && one.Spec.Labels?.["skep.backup.stop"] === "true",
  );
  const remove: Action = {
    label: "Remove",
    title: `Remove volume ${title} on ${node}`,
    needs: "DELETE /skep/v1/volumes/:name",
    isDestructive: true,
    affects: [
      `Its data${Size < 0 ? "" : `, ${sizeText(Size)},`} is deleted and cannot be recovered.`,
      ...(volume.Prune === "outdated" ? [] : ["It may be the only copy of that data."]),
      ...(isReplacedName(name)
        ? [
            "It has the data that a restore or a move has replaced, which may be newer than any backup.",
          ]
        : []),
    ],
    command: () => swarmLine("volume rm --node", node, name),
    // The managers refuse it if the volume is no longer as dispensable as the dialog has said.
    run: (_, { api }) => removeVolume(api, ref, { prune: volume.Prune }),
  };
  return [
    ...(user && isMovable ? [move(user, NodeID, sharing, others, seen)] : []),
    ...(IsLocal && saved ? [backUpNow(saved)] : []),
    ...(IsLocal ? [download({ ...ref, title }, node, running.length > 0, wantsStop)] : []),
    ...(isUnused(volume) ? [remove] : []),
  ];
}
