import {
  copyLines,
  isRecoverable,
  readNodeData,
  type NodeData,
} from "../../client/calls/node-data.ts";
import { forecastChange, type NodeChange } from "../../client/calls/node-forecast.ts";
import { readNode, writeNode } from "../../client/calls/nodes.ts";
import { readModifyWrite } from "../../client/calls/read-modify-write.ts";
import { movableReplicas, outageLines } from "../../client/views/node-forecast.ts";
import { nodeName, type Swarm } from "../../contract/views/swarm.ts";
import { capitalize } from "../../lib/ago.ts";
import { counted } from "../../lib/counted.ts";
import type { JoinToken } from "../../contract/api/skep-types.ts";
import type { Node, NodeSpec } from "../../contract/api/types.ts";
import { failedPrecondition, messageOf } from "../../lib/errors.ts";
import { NS_PER_MS } from "../../lib/units.ts";
import { changesOf, editable, linesText } from "../core/pairs.ts";
import { jsonWithoutBidi } from "../core/text.ts";
import { pairFlags, swarmLine, type Action, type ActionWork } from "./action.ts";
import { send, type Requests } from "../../client/api.ts";

const UPDATE = "POST /nodes/:id/update";
const HOUR_NS = 3_600_000 * NS_PER_MS;

/** Changes fields of the node's spec, unless one of them differs from what the user saw. */
function edit(
  seen: Node,
  work: ActionWork,
  change: (spec: NodeSpec) => Partial<NodeSpec>,
): Promise<void> {
  return readModifyWrite(async () => {
    const node = await readNode(work.api, seen.ID);
    const fields = change(node.Spec);
    // In what the page has read, bidirectional control characters are escaped. The comparison needs the same form.
    const present = JSON.parse(jsonWithoutBidi(JSON.stringify(node.Spec))) as NodeSpec;
    const keys = Object.keys(fields) as (keyof NodeSpec)[];
    if (keys.some((key) => JSON.stringify(present[key]) !== JSON.stringify(seen.Spec[key])))
      throw failedPrecondition(
        `nothing was done, because node ${nodeName(seen)} was changed since you looked at it. Look at it again first`,
      );
    // The write has the version of the read, so the managers refuse it after a later change.
    await writeNode(work.api, node, { ...node.Spec, ...fields });
  }, work);
}

/** The managers' forecast for a change of the node. */
async function lossOf({ ID }: Node, change: NodeChange, api: Requests): Promise<readonly string[]> {
  const loss = await forecastChange(api, ID, change);
  const moved = loss.Services.reduce((sum, { Moved }) => sum + Moved, 0);
  const moves = movableReplicas(loss).map(({ service, slot }) =>
    swarmLine("service move", `${service}.${slot}`),
  );
  return [
    `${counted(moved, "task")} will move to other nodes.`,
    ...outageLines(loss).map((line) => `${line}.`),
    ...(moves.length > 0
      ? [`Move the data first, under Volumes, or with: ${moves.join("; ")}`]
      : []),
  ];
}

/** An action that sets one field of the node's spec, as `swarm node VERB` does. */
function setting(node: Node, verb: string, fields: Partial<NodeSpec>, affects: string): Action {
  const name = nodeName(node);
  return {
    label: capitalize(verb),
    title: `${capitalize(verb)} node ${name}`,
    needs: UPDATE,
    affects: [affects],
    ...(fields.Availability !== "active" && {
      forecast: (api) =>
        lossOf(node, { availability: fields.Availability, role: fields.Role }, api),
    }),
    command: () => swarmLine(`node ${verb}`, name),
    run: (_, work) => edit(node, work, () => fields),
  };
}

function editLabels(node: Node): Action {
  const name = nodeName(node);
  const before = editable(Object.entries(node.Spec.Labels ?? {}));
  const field = { label: "Labels", hint: "One key=value on each line", isOptional: true };
  return {
    label: "Edit labels",
    title: `Edit the labels of node ${name}`,
    needs: UPDATE,
    fields: [{ ...field, name: "labels", kind: "lines", value: linesText(before) }],
    affects: ["Tasks whose constraints no longer match the node are moved."],
    async forecast(api, values) {
      const { set, removed: labelRm } = changesOf(before, values("labels"));
      const labelAdd = [...set].map(([key, value]) => `${key}=${value}`);
      return await lossOf(node, { labelAdd, labelRm }, api);
    },
    command: (values) =>
      swarmLine("node update", ...pairFlags("label", changesOf(before, values("labels"))), name),
    run: (values, work) =>
      edit(node, work, ({ Labels }) => {
        const { set, removed } = changesOf(before, values("labels"));
        const kept = Object.entries(Labels ?? {}).filter(([key]) => !removed.includes(key));
        return { Labels: Object.fromEntries([...kept, ...set]) };
      }),
  };
}

/** The data that leaves the swarm with the node. */
function dataLines(node: Node, { copies, failure }: NodeData): readonly string[] {
  if (failure !== "") return [`Its local volumes could not be listed: ${failure}.`];
  const next = `Afterwards, "${swarmLine("backup recover", nodeName(node))}" restores them on other nodes from their backups.`;
  return [
    ...copyLines(copies).map((line) => `Volume ${line}.`),
    ...(copies.some(isRecoverable) ? [next] : []),
  ];
}

/**
 * The removal of a node. The managers refuse it if the node's data differs from what was shown, and without `force` if
 * the node has come back.
 */
function remove(node: Node): Action {
  const name = nodeName(node);
  let seen: string | undefined;
  const force = node.Status.State !== "down";
  return {
    label: "Remove",
    title: `Remove node ${name}`,
    needs: "DELETE /nodes/:id",
    isDestructive: true,
    affects: [
      `${force ? "The node is not down. " : ""}Its certificate is revoked, so it can only join again as a new node.`,
      "Its local volumes stay on its disk, where no replica can reach them.",
    ],
    async forecast(api) {
      const [loss, data] = await Promise.all([
        lossOf(node, { remove: true }, api).catch((error: unknown) => [
          `There is no forecast: ${messageOf(error)}`,
        ]),
        readNodeData(api, node.ID),
      ]);
      seen = data.fingerprint;
      return [...loss, ...dataLines(node, data)];
    },
    command: () => swarmLine(force ? "node rm --force" : "node rm", name),
    async run(_, { api }) {
      await send(api, "DELETE /nodes/:id", { id: node.ID, query: { force, seen } });
    },
    leadsTo: "#/nodes",
  };
}

export function drain(node: Node): Action {
  const stays = "Data in local volumes stays on this node.";
  return {
    ...setting(node, "drain", { Availability: "drain" }, stays),
    isDestructive: true,
  };
}

function demote(node: Node): Action {
  const serves = "This manager serves this page, which stops working. Open it on another manager.";
  return {
    ...setting(node, "demote", { Role: "worker" }, "It no longer counts for the quorum."),
    forecast: async (api) => [
      ...((await send(api, "GET /info", {})).Swarm.NodeID === node.ID ? [serves] : []),
      ...(await lossOf(node, { role: "worker" }, api)),
    ],
  };
}

/** The next step in taking a node out of the swarm. A manager has to be demoted before it is removed. */
export function retireActions(node: Node, { nodes }: Swarm): readonly Action[] {
  if (node.Spec.Role === "worker") return [remove(node)];
  if (nodes.filter(({ Spec }) => Spec.Role === "manager").length === 1) return [];
  return [demote(node)];
}

export function nodeActions(node: Node, swarm: Swarm): readonly Action[] {
  const { Availability, Role } = node.Spec;
  const copy = "It gets a copy of the swarm's state with all secrets, and counts for the quorum.";
  return [
    ...(Availability === "active"
      ? []
      : [setting(node, "activate", { Availability: "active" }, "It takes new tasks again.")]),
    editLabels(node),
    ...(Role === "worker" ? [setting(node, "promote", { Role: "manager" }, copy)] : []),
    ...(Availability === "drain" ? [] : [drain(node)]),
    ...retireActions(node, swarm),
  ];
}

/** Creates a join token, and shows the command for the new machine. */
export function addNode({ nodes }: Swarm, value: string = "worker"): Action {
  const addr = nodes.find(({ ManagerStatus }) => ManagerStatus?.Leader)?.ManagerStatus?.Addr ?? "";
  const choices = ["worker", "manager"].map((role) => [role, role] as const);
  return {
    label: "Add a node",
    title: "Create a join token",
    needs: "POST /skep/v1/join-tokens",
    fields: [
      { name: "role", label: "Role", choices, value },
      {
        name: "uses",
        label: "Nodes that may join",
        kind: "number",
        value: "1",
        hint: "0 for any number",
      },
      { name: "hours", label: "Valid for hours", kind: "number", value: "24", hint: "0 for ever" },
    ],
    command: (values) =>
      swarmLine(
        `join-token create --role ${values("role")} --uses ${values("uses")} --expires ${values("hours")}h`,
      ),
    async run(values, { api, onWarning, onNext }) {
      const Lifetime = Number(values("hours")) * HOUR_NS;
      const Role = values("role") === "manager" ? "manager" : "worker";
      const body = { Role, UsesMax: Number(values("uses")), Lifetime } as const;
      const { Token } = await send(api, "POST /skep/v1/join-tokens", { body });
      onWarning("Run this on the new machine. The token is not shown again.");
      onNext(swarmLine("join --token", Token, addr));
    },
  };
}

export function revoke({ ID, Name = ID }: JoinToken): Action {
  return {
    label: "Revoke",
    title: `Revoke join token ${Name}`,
    needs: "DELETE /skep/v1/join-tokens/:id",
    isDestructive: true,
    affects: ["No further node can join with it. Nodes that have joined stay."],
    command: () => swarmLine("join-token rm", Name),
    run: (_, { api }) => send(api, "DELETE /skep/v1/join-tokens/:id", { id: ID }),
  };
}
