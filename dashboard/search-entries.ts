/** The search entries: screens, objects and their actions. */
import { swarmImages } from "../contract/views/inventory.ts";
import { shortName, stackOf } from "../contract/views/stacks.ts";
import { nodeName, serviceName, type Swarm } from "../contract/views/swarm.ts";
import { localVolumes } from "../contract/views/volumes.ts";
import type { Team } from "../contract/api/access-types.ts";
import type { Service } from "../contract/api/service-types.ts";
import type { NodeImage, NodeVolume } from "../contract/api/data-types.ts";
import type { Network, SecretOrConfig } from "../contract/api/types.ts";
import { groupBy } from "../lib/group-by.ts";
import { assignStack, CREATE_TEAM, createToken, grantRole, invite } from "./actions/access.ts";
import type { Action } from "./actions/action.ts";
import { backUpNow, stackBackupActions } from "./actions/backup.ts";
import { addNode, nodeActions } from "./actions/node.ts";
import { CREATE_NETWORK, createObject, objectActions } from "./actions/objects.ts";
import { ADD_RECEIVER } from "./actions/receiver.ts";
import { rolloutActions, serviceActions } from "./actions/service.ts";
import { stackActions } from "./actions/stack.ts";
import { volumeActions } from "./actions/volume.ts";
import { volumeTitle } from "./core/names.ts";
import { MENU } from "./menu.ts";
import { editorLink, logLink, nodeLink, serviceLink, stackLink, terminalLink } from "./route.ts";
import type { OwnRouteKey } from "../contract/routes/table.ts";

/** Maximum number of entries shown, and of objects in each group whose actions are searched. */
const SHOWN_MAX = 30;
const DEPLOY = "POST /skep/v1/stacks/:name";
const LOGS = "GET /services/:id/logs";

/** The other words that people use, by the beginning of an entry's kind and title. */
const SYNONYMS: readonly (readonly [RegExp, string])[] = [
  [/^action Roll back /, "rollback revert undo"],
  [/^action Back up /, "backup backups"],
  [/^action (?:Remove|Revoke) /, "delete rm"],
  [/^action (?:Create|Add) /, "new add create"],
  [/^action Create a join token/, "node machine"],
  [/^action Scale /, "replicas"],
  [/^action Change the image /, "update upgrade"],
  [/^action Edit the environment /, "env variables"],
  [/^editor /, "deploy compose project"],
  [/^action Give stack /, "assign owner"],
  [/^action Invite /, "invitation add member colleague"],
  [/^action Open a terminal /, "shell exec console"],
  [/^log /, "logs output"],
  [/^(?:stack |screen Stacks|action \w+ (?:a |back )?stack\b)/, "project"],
  [/^screen Volumes/, "backup backups restore"],
  [/^screen History/, "audit changes"],
  [/^screen Notifications/, "alerts"],
  [/^screen Teams/, "users members roles tokens quota"],
];

/**
 * The searchable objects that are not part of `Swarm`, which the page keeps up to date. They are fetched separately.
 */
export interface Others {
  readonly secrets: readonly SecretOrConfig[];
  readonly configs: readonly SecretOrConfig[];
  readonly networks: readonly Network[];
  readonly volumes: readonly NodeVolume[];
  readonly images: readonly NodeImage[];
  readonly teams: readonly Team[];
}

/** A link, or an action. */
export interface Entry {
  readonly title: string;
  readonly kind: string;
  readonly needs?: OwnRouteKey | undefined;
  readonly link?: string;
  readonly action?: Action;
}

/** What a query has found. */
export interface Results {
  readonly entries: readonly Entry[];
  /** Whether Enter may take the first entry. An action must be the only one that the query names exactly. */
  readonly isFirstMeant: boolean;
}

interface Found extends Entry {
  /** The names of its object, one of which an exact query contains. */
  readonly names?: readonly string[];
  readonly more?: () => readonly Entry[];
}

function entriesOf(actions: readonly Action[]): readonly Entry[] {
  return actions.map((action) => ({ ...action, kind: "action", action }));
}

const hasData = ({ Spec }: Service): boolean => localVolumes(Spec).length > 0;

function serviceEntry(service: Service, { tasks }: Swarm): Found {
  const name = serviceName(service);
  const more = (): readonly Entry[] => {
    const task = tasks.find(
      (one) => one.ServiceID === service.ID && one.Status.State === "running",
    );
    const title = `Open a terminal in ${name}`;
    const needs = "POST /skep/v1/tasks/:id/exec";
    return [
      ...entriesOf([...rolloutActions(service), ...serviceActions(service)]),
      ...entriesOf(hasData(service) ? [backUpNow(service)] : []),
      { title: `Log of ${name}`, kind: "log", link: logLink(name), needs: LOGS },
      ...(task ? [{ title, kind: "action", link: terminalLink(task.ID), needs } as const] : []),
    ];
  };
  const names = [name, shortName(name, stackOf(service))];
  return { kind: "service", title: name, link: serviceLink(name), names, more };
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
    names: title.split(" ", 1),
    more: () => entriesOf(actions?.() ?? []),
  });
  const names = new Map(swarm.nodes.map((node) => [node.ID, nodeName(node)]));
  const stack = (name: string): Found => ({
    ...found("stack", name, stackLink(name)),
    more() {
      const services = swarm.services.filter((one) => stackOf(one) === name);
      return [
        { title: `Edit stack ${name}`, kind: "editor", link: editorLink(name), needs: DEPLOY },
        { title: `Log of stack ${name}`, kind: "log", link: stackLink(name), needs: LOGS },
        ...entriesOf([...stackActions(name, services), assignStack(name, services, others.teams)]),
        ...entriesOf(services.some(hasData) ? stackBackupActions(name, false) : []),
      ];
    },
  });
  return [
    ...swarm.services.map((one) => serviceEntry(one, swarm)),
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

function textOf({ kind, title }: Entry): string {
  const text = `${kind} ${title}`;
  const synonyms = SYNONYMS.flatMap(([start, words]) => (start.test(text) ? words : []));
  return [text, ...synonyms].join(" ").toLowerCase();
}

function isNamed({ names = [] }: Found, words: readonly string[]): boolean {
  return names.some((name) => words.includes(name.toLowerCase()));
}

/** Whether none of `words` is only a part of a word of `entry`. */
function hasWholeWords(entry: Found, words: readonly string[]): boolean {
  const own = [textOf(entry), ...(entry.names ?? [])].join(" ").toLowerCase().split(" ");
  return words.every((word) => own.includes(word));
}

/** The entries that have all words of `query`, and that `may` allows. Exact ones come first, and objects before their actions. */
export function search(
  query: string,
  {
    swarm,
    others,
    ownLabel,
  }: { readonly swarm: Swarm; readonly others: Others; readonly ownLabel: string },
  may: (route: OwnRouteKey) => boolean,
): Results {
  const words = query.toLowerCase().split(/\s+/).filter(Boolean);
  const general: readonly Entry[] = [
    ...MENU.flat().map((item) => ({ ...item, kind: "screen" })),
    { title: "Deploy a stack", kind: "editor", link: editorLink(), needs: DEPLOY },
    ...entriesOf([
      addNode(swarm),
      createObject("secret"),
      createObject("config"),
      CREATE_NETWORK,
      CREATE_TEAM,
      invite(others.teams),
      grantRole(others.teams),
      createToken(others.teams),
      ADD_RECEIVER,
    ]),
  ];
  const objects = words.length === 0 ? [] : objectsOf(swarm, others, ownLabel);
  const similar = objects.filter((one) => {
    const text = textOf(one);
    return words.some((word) => text.includes(word));
  });
  // A verb by itself, such as "drain", is offered for the objects that it applies to.
  const byKind = groupBy(objects, ({ kind }) => kind);
  const acted = new Set([
    ...similar.filter((one) => isNamed(one, words)).slice(0, SHOWN_MAX),
    ...similar.slice(0, SHOWN_MAX),
    ...[...byKind.values()].flatMap((all) => all.slice(0, SHOWN_MAX)),
  ]);
  const ofObjects = [...acted].flatMap(
    ({ names, more }) => more?.().map((entry) => ({ ...entry, names })) ?? [],
  );
  // A service and each of its volumes offer the same "Back up" action, so merge those entries into one.
  const alike = groupBy(ofObjects, (entry) =>
    entry.title.startsWith("Back up ") ? entry.title : entry,
  );
  const distinct = [...alike.values()].map((all) => ({
    ...all[0]!,
    names: all.flatMap(({ names = [] }) => names),
  }));
  const found = [...similar, ...general, ...distinct].filter((entry) => {
    const text = textOf(entry);
    return words.every((word) => text.includes(word)) && (!entry.needs || may(entry.needs));
  });
  const whole = found.filter((entry) => hasWholeWords(entry, words));
  const exact = whole.filter((entry: Found) => !entry.names || isNamed(entry, words));
  const entries = [...new Set([...exact, ...whole, ...found])].slice(0, SHOWN_MAX);
  return { entries, isFirstMeant: entries[0]?.kind !== "action" || exact.length === 1 };
}
