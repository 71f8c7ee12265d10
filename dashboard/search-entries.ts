/** The search entries: screens, objects and their actions. */
import { swarmImages } from "../contract/views/inventory.ts";
import { stackOf } from "../contract/views/stacks.ts";
import { nodeName, serviceName, type Swarm } from "../contract/views/swarm.ts";
import type { NodeImage, NodeVolume } from "../contract/api/data-types.ts";
import type { Network, SecretOrConfig } from "../contract/api/types.ts";
import { CREATE_TEAM } from "./actions/access.ts";
import type { Action } from "./actions/action.ts";
import { addNode, nodeActions } from "./actions/node.ts";
import { CREATE_NETWORK, createObject, objectActions } from "./actions/objects.ts";
import { ADD_RECEIVER } from "./actions/receiver.ts";
import { rolloutActions, serviceActions } from "./actions/service.ts";
import { stackActions } from "./actions/stack.ts";
import { volumeActions } from "./actions/volume.ts";
import { volumeTitle } from "./core/names.ts";
import { MENU } from "./menu.ts";
import { editorLink, nodeLink, serviceLink, stackLink } from "./route.ts";
import type { OwnRouteKey } from "../contract/routes/table.ts";

/** Entries that are shown, and objects whose actions are searched. */
const SHOWN_MAX = 30;
const DEPLOY = "POST /skep/v1/stacks/:name";

/** The lists besides those of the swarm that is followed. */
export interface Others {
  readonly secrets: readonly SecretOrConfig[];
  readonly configs: readonly SecretOrConfig[];
  readonly networks: readonly Network[];
  readonly volumes: readonly NodeVolume[];
  readonly images: readonly NodeImage[];
}

/** A link, or an action. */
export interface Entry {
  readonly title: string;
  readonly kind: string;
  readonly needs?: OwnRouteKey | undefined;
  readonly link?: string;
  readonly action?: Action;
}

interface Found extends Entry {
  readonly more?: () => readonly Entry[];
}

function entriesOf(actions: readonly Action[]): readonly Entry[] {
  return actions.map((action) => ({ ...action, kind: "action", action }));
}

function objectsOf(swarm: Swarm, others: Others, ownLabel: string): readonly Found[] {
  const found = (
    kind: string,
    title: string,
    link: string,
    actions?: () => readonly Action[],
  ): Found => ({
    kind,
    title,
    link,
    more: () => entriesOf(actions?.() ?? []),
  });
  const names = new Map(swarm.nodes.map((node) => [node.ID, nodeName(node)]));
  const stack = (name: string): Found => ({
    ...found("stack", name, stackLink(name)),
    more: () => [
      { title: `Edit stack ${name}`, kind: "action", link: editorLink(name), needs: DEPLOY },
      ...entriesOf(
        stackActions(
          name,
          swarm.services.filter((one) => stackOf(one) === name),
        ),
      ),
    ],
  });
  return [
    ...swarm.services.map((one) =>
      found("service", serviceName(one), serviceLink(serviceName(one)), () => [
        ...rolloutActions(one),
        ...serviceActions(one),
      ]),
    ),
    ...[...new Set(swarm.services.map(stackOf))].filter(Boolean).map(stack),
    ...swarm.nodes.map((one) =>
      found("node", nodeName(one), nodeLink(one.ID), () => nodeActions(one, swarm)),
    ),
    ...(["secret", "config"] as const).flatMap((kind) =>
      others[`${kind}s`].map((one) =>
        found(kind, one.Spec.Name, `#/${kind}s`, () => objectActions(kind, one, swarm, ownLabel)),
      ),
    ),
    ...others.networks.map(({ Name }) => found("network", Name, "#/networks")),
    ...others.volumes.map((one) =>
      found(
        "volume",
        `${volumeTitle(one, swarm)} on ${names.get(one.NodeID) ?? one.NodeID}`,
        "#/volumes",
        () => volumeActions(one, swarm),
      ),
    ),
    ...swarmImages(others.images).map(({ Name }) => found("image", Name, "#/images")),
  ];
}

/** The entries that have all words of `query`, and that `may` allows. Objects come before their actions. */
export function search(
  query: string,
  {
    swarm,
    others,
    ownLabel,
  }: { readonly swarm: Swarm; readonly others: Others; readonly ownLabel: string },
  may: (route: OwnRouteKey) => boolean,
): readonly Entry[] {
  const words = query.toLowerCase().split(/\s+/).filter(Boolean);
  const has = ({ kind, title }: Entry, word: string): boolean =>
    `${kind} ${title}`.toLowerCase().includes(word);
  const general: readonly Entry[] = [
    ...MENU.flat().map((item) => ({ ...item, kind: "screen" })),
    { title: "Deploy a stack", kind: "action", link: editorLink(), needs: DEPLOY },
    ...entriesOf([
      addNode(swarm),
      createObject("secret"),
      createObject("config"),
      CREATE_NETWORK,
      CREATE_TEAM,
      ADD_RECEIVER,
    ]),
  ];
  const objects = words.length === 0 ? [] : objectsOf(swarm, others, ownLabel);
  const named = objects.filter((one) => words.some((word) => has(one, word)));
  // A verb by itself, such as "drain", is offered for the objects that it applies to.
  const kinds = [...new Set(objects.map(({ kind }) => kind))];
  const firsts = kinds.flatMap((kind) =>
    objects.filter((one) => one.kind === kind).slice(0, SHOWN_MAX),
  );
  const acted = named.length > 0 ? named.slice(0, SHOWN_MAX) : firsts;
  return [...named, ...general, ...acted.flatMap((one) => one.more?.() ?? [])]
    .filter((entry) => words.every((word) => has(entry, word)))
    .filter(({ needs }) => needs === undefined || may(needs))
    .slice(0, SHOWN_MAX);
}
