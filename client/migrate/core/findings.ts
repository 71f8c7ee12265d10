/** Obstacles to a migration, and warnings about it. */
import { NONE_NETWORK } from "../../../contract/api/host-access.ts";
import { PRE_START_LABEL, SIDECARS_LABEL } from "../../../contract/api/extra-containers.ts";
import { extrasIn } from "../../../contract/views/containers.ts";
import { isDockersTmpfsOption } from "../../../contract/api/tmpfs.ts";
import { unpinnedVolumes } from "../../../contract/views/volumes.ts";
import type { Obstacle } from "../../hosts/prerequisites.ts";
import { isSkepLabel, optionOf } from "../../../contract/options/labels.ts";
import { SERVICE_OPTIONS } from "../../../contract/options/table.ts";
import { isJobSpec } from "../../../contract/views/mode.ts";
import {
  constraintsOf,
  dataOf,
  hasData,
  isAboutRole,
  PRODUCT_NAMES,
  replicasOf,
  sourceOf,
  type MovedService,
  type Product,
  type Snapshot,
} from "./snapshot.ts";
import { copiesText, onlyHost } from "./volumes.ts";

/** A rule: when it applies, its cause and its remedy. */
type Rule = readonly [applies: unknown, cause: string, remedy: string];

function applied(Subject: string, rules: readonly Rule[]): readonly Obstacle[] {
  return rules.flatMap(([applies, Cause, Remedy]) => (applies ? { Subject, Cause, Remedy } : []));
}

function skepLabels(labels: object | null | undefined): readonly string[] {
  return Object.keys(labels ?? {}).filter(isSkepLabel);
}

function essential(label: string): string | undefined {
  return optionOf(SERVICE_OPTIONS, label)?.blocksExport;
}

/**
 * A label's key for a message. The labels that define init steps and sidecars are followed by those containers' names.
 */
function withNames(label: string, spec: MovedService["spec"]): string {
  const names = [...extrasIn(spec)].flatMap(([name, { Name }]) =>
    label === (Name === undefined ? PRE_START_LABEL : SIDECARS_LABEL) ? name : [],
  );
  return names.length === 0 ? label : `${label}: ${names.join(", ")}`;
}

function serviceBlockers(service: MovedService, target: Product): readonly Obstacle[] {
  const { name, spec, completions } = service;
  const cli = target === "skep" ? "docker" : "swarm";
  const inexpressible = target === "docker" ? skepLabels(spec.Labels).filter(essential) : [];
  const tmpfsOptions = (spec.TaskTemplate.ContainerSpec?.Mounts ?? [])
    .flatMap(({ TmpfsOptions }) => TmpfsOptions?.Options ?? [])
    .map((words) => words.join("="))
    .filter((option) => !isDockersTmpfsOption(option));
  return applied(`service ${name}`, [
    [
      target === "docker" &&
        Boolean(spec.TaskTemplate.Networks?.some(({ Target }) => Target === NONE_NETWORK)),
      "Docker cannot run a service on the network none",
      `put it on an internal network, or: ${cli} service rm ${name}`,
    ],
    [service.isUpdating, "an update is under way", `wait for its end: ${cli} service ps ${name}`],
    [
      isJobSpec(spec) && completions === undefined,
      "the job is running, and would start again",
      `wait for its end, or: ${cli} service rm ${name}`,
    ],
    [
      service.isRenumbered && dataOf(spec).some((source) => source.includes(".Task.Slot")),
      "its volumes are named by slot, and its slots have gaps",
      `scale it up until its slots are numbered without a gap: ${cli} service ps ${name}`,
    ],
    [
      target === "docker" &&
        constraintsOf(spec).some((text) => /^\s*engine\.labels\.skep\./i.test(text)),
      "it has a constraint on a label that only Skep gives to engines",
      `swarm service update --constraint-rm CONSTRAINT ${name}`,
    ],
    [
      target === "docker" && tmpfsOptions.length > 0,
      `Docker cannot mount a tmpfs with ${tmpfsOptions.join(",")}`,
      `remove these options from the Compose file, or the mount: swarm service update --mount-rm TARGET ${name}`,
    ],
    ...inexpressible.map((label): Rule => [
      true,
      `Docker cannot ${essential(label)} (${withNames(label, spec)})`,
      `remove that setting, or the service: swarm service rm ${name}`,
    ]),
  ]);
}

/** The first volume of a service with several or outdated copies, if no replica is known to use any of them. */
function undecidedVolume({ slots, copies = [] }: MovedService): string | undefined {
  const isClear =
    onlyHost(copies) !== "" && copies.every(({ state = "current" }) => state === "current");
  return slots.some(Boolean) || isClear ? undefined : copies[0]?.volume;
}

/** Obstacles that would start a replica on a host without its data. */
function dataBlockers(
  service: MovedService,
  snapshot: Snapshot,
  target: Product,
): readonly Obstacle[] {
  const { name, spec, slots, runningOn, copies = [] } = service;
  if (!hasData(service) || replicasOf(spec) === 0) return [];
  const { nodes, lastManager } = snapshot;
  const cli = target === "skep" ? "docker" : "swarm";
  const demoted = nodes.find(
    (node) =>
      node.spec.Role === "manager" &&
      node.hostname !== lastManager &&
      runningOn.includes(node.hostname),
  )?.hostname;
  const drained = nodes.find(
    (node) => node.spec.Availability === "drain" && slots.includes(node.hostname),
  )?.hostname;
  const undecided = undecidedVolume(service);
  return applied(`service ${name}`, [
    [
      demoted && constraintsOf(spec).some(isAboutRole),
      `it must run on a manager, and ${demoted}, which has its data, is a worker during the move`,
      `move with --from ${demoted}, or replace its constraint on node.role by node.hostname==${demoted} (${cli} service update)`,
    ],
    [
      target === "docker" && drained,
      `its data is on ${drained}, which is drained, so Docker would start it without`,
      `swarm node update --availability active ${drained}, or: swarm service scale ${name}=0`,
    ],
    [
      target === "docker" && undecided,
      `Docker would start it on any of these copies: ${copiesText(copies)}`,
      `swarm volume choose ${undecided} --node NODE`,
    ],
  ]);
}

/** Host-independent obstacles to a migration. `givenSecrets` names the secrets that the user supplies. */
export function blockersOf(
  snapshot: Snapshot,
  target: Product,
  givenSecrets: readonly string[],
): readonly Obstacle[] {
  const { nodes, cluster } = snapshot;
  const cli = target === "skep" ? "docker" : "swarm";
  return [
    ...applied("swarm", [
      [
        cluster.Spec.CAConfig?.ExternalCAs?.length,
        "it uses an external CA, which Skep does not support",
        "docker swarm ca --rotate",
      ],
    ]),
    ...nodes.flatMap(({ id, hostname, state, os }) =>
      applied(`node ${hostname}`, [
        [state !== "ready", `it is ${state}`, `start it, or remove it: ${cli} node rm ${id}`],
        [os !== "linux", `it runs ${os}, and Skep runs on Linux`, `${cli} node rm --force ${id}`],
        [
          nodes.find((other) => other.hostname === hostname)?.id !== id,
          "another node has the same host name",
          "rename one of the machines, or remove the node that is gone",
        ],
      ]),
    ),
    ...snapshot.networks.flatMap(({ Name, Driver, IPAM }) =>
      applied(`network ${Name}`, [
        [
          target === "skep" && Driver === "overlay" && (IPAM?.Driver || "default") !== "default",
          `its addresses come from the plugin ${IPAM?.Driver}, and Skep assigns those of an overlay itself`,
          "create it again with --subnet instead of --ipam-driver",
        ],
      ]),
    ),
    ...snapshot.secrets.flatMap(({ Name, Driver, Templating }) =>
      applied(`secret ${Name}`, [
        [
          (Driver?.Name || Templating?.Name) && !givenSecrets.includes(Name),
          `its ${Driver?.Name ? "value comes from a driver" : "template cannot be read"}`,
          `supply it with --secret ${Name}=FILE`,
        ],
      ]),
    ),
    ...snapshot.clusterVolumes.map((name) => ({
      Subject: `volume ${name}`,
      Cause: "cluster volumes are not moved",
      Remedy:
        "remove it and its services without deleting its storage, and create them again after the move",
    })),
    ...snapshot.pluginServices.map((name) => ({
      Subject: `service ${name}`,
      Cause: "Skep has no plugin services",
      Remedy: "remove it, and install the plugin on each host: docker plugin install",
    })),
    ...snapshot.services.flatMap((service) => [
      ...serviceBlockers(service, target),
      ...dataBlockers(service, snapshot, target),
    ]),
  ];
}

/** Names the copies of a service's volumes if some are on hosts where it does not start. */
function copiesRule(service: MovedService, target: Product): Rule {
  const { slots, copies = [] } = service;
  const hosts = [...new Set(slots.filter(Boolean))];
  const stray = copies.some(({ hostname }) => !hosts.includes(hostname));
  const undecided = undecidedVolume(service);
  const found = `the copies of its volumes are ${copiesText(copies)}`;
  if (undecided !== undefined)
    return [
      true,
      `${found}. Nothing tells which is current, so it is bound to none`,
      target === "skep"
        ? `afterwards, and before you scale it up: swarm volume choose ${undecided} --node NODE --replica ${service.name}.1`
        : "before you scale it up, add a constraint that names the host with the current data",
    ];
  return [
    stray && hosts.length > 0,
    `${found}. Its data is that on ${hosts.join(", ")}`,
    target === "skep"
      ? "the other copies become superseded. To return to one afterwards: swarm volume choose NAME --node NODE"
      : "Docker may start it on another copy later: add a constraint that names the host",
  ];
}

function serviceNotes(
  service: MovedService,
  target: Product,
  isAlone: boolean,
): readonly Obstacle[] {
  const { name, spec, completions, chosenPorts, anonymousVolumes } = service;
  const container = spec.TaskTemplate.ContainerSpec;
  const ignored = skepLabels(spec.Labels).filter((label) => !essential(label));
  const isBack = target === "docker";
  return applied(`service ${name}`, [
    [
      anonymousVolumes.length > 0,
      `it starts with nothing in ${anonymousVolumes.join(", ")}, as every new task does. The anonymous volumes with its data are kept, and named at the end`,
      "if it needs the data, mount a named volume there and copy the data into it",
    ],
    copiesRule(service, target),
    [
      chosenPorts.length > 0,
      `the swarm has chosen port ${chosenPorts.join(", ")} for it, which becomes part of its spec`,
      "",
    ],
    [
      container?.Mounts?.some(({ Source = "" }) => Source.endsWith("docker.sock")),
      "it uses the swarm's API, where the ids of the swarm and of all its objects change",
      "if it stores ids, as Portainer and CapRover do, update them afterwards",
    ],
    [
      // Clear the labels, because Docker ignores `skep.volume=sticky`, which keeps each replica with its volumes.
      isBack && !isAlone && unpinnedVolumes({ ...spec, Labels: {} }).length > 0,
      "it starts with empty volumes if its host is lost later",
      "add a constraint that names the host",
    ],
    [
      isBack &&
        !isAlone &&
        service.slots.some(Boolean) &&
        hasData(service) &&
        replicasOf(spec) === 0,
      `it is scaled to 0, and Docker will not know that its data is on ${service.slots[0]}`,
      `before you scale it up: docker service update --constraint-add node.hostname==${service.slots[0]} ${name}`,
    ],
    [
      isBack && ignored.length > 0,
      `Docker ignores ${ignored.join(", ")}`,
      "check that the service works without that",
    ],
    [
      isBack && completions !== undefined,
      `Docker would run the job again, so it is ${spec.Mode?.GlobalJob ? "left out" : "scaled to 0"}`,
      "deploy it again when it should run",
    ],
  ]);
}

/** Non-blocking changes that the migration causes. */
export function notesOf(snapshot: Snapshot, target: Product): readonly Obstacle[] {
  const { cluster, nodes, services } = snapshot;
  const unpinned = services.filter(
    ({ spec }) => !/@|^sha256:/.test(spec.TaskTemplate.ContainerSpec?.Image ?? "@"),
  );
  const ignored = target === "docker" ? skepLabels(cluster.Spec.Labels) : [];
  return [
    ...applied("swarm", [
      [
        cluster.Spec.EncryptionConfig?.AutoLockManagers,
        "autolock is off in the new swarm",
        `afterwards: ${target === "skep" ? "" : "docker "}swarm update --autolock`,
      ],
      [ignored.length > 0, `Docker ignores ${ignored.join(", ")}`, ""],
      [
        target === "docker",
        "teams, logins, tokens, notifications and scheduled backups end with Skep's swarm",
        "",
      ],
      [
        target === "skep" && nodes.filter(({ spec }) => spec.Role === "manager").length > 1,
        "Skep's managers also need port 2378/tcp between them",
        "open it in your firewalls",
      ],
      [
        target === "skep" &&
          nodes.length > 1 &&
          services.some(({ spec }) => unpinnedVolumes(spec).length > 0),
        "unlike in Docker, a replica waits for the host with its data if that host is lost or drained",
        "to let a service start elsewhere with empty volumes, give it the label skep.volume=start-empty",
      ],
      [
        services.length > 0,
        `${PRODUCT_NAMES[sourceOf(target)]} does not reveal the registry logins of its services`,
        "for private images: docker login, then add --with-registry-auth",
      ],
      [
        unpinned.length > 0,
        `these services name no digest, so their tags are pulled again: ${unpinned.map(({ name }) => name).join(", ")}`,
        "if a tag has moved, update the service first",
      ],
    ]),
    ...services.flatMap((service) => serviceNotes(service, target, nodes.length === 1)),
  ];
}
