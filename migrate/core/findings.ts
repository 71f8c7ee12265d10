/** What blocks a move, and what the user should know before it. */
import { unpinnedVolumes } from "../../client/views/volumes.ts";
import type { Obstacle } from "../../hosts/prerequisites.ts";
import { PORT_LABEL_PREFIX } from "../../lib/docker-api/port-labels.ts";
import { SCHEDULE_LABEL } from "../../lib/docker-api/labels.ts";
import {
  dataOf,
  isJob,
  PRODUCT_NAMES,
  sourceOf,
  type MovedService,
  type Product,
  type Snapshot,
} from "./snapshot.ts";

/** A rule: when it applies, its cause and its remedy. */
type Rule = readonly [applies: unknown, cause: string, remedy: string];

/** Skep's labels without which a service would do harm, or not run, in Docker. A final dot matches what follows. */
const ESSENTIAL_LABELS: readonly (readonly [label: string, what: string])[] = [
  ["skep.runtime", "run processes without a container"],
  ["skep.devices", "give devices to a service"],
  ["skep.privileged", "run a service privileged"],
  [SCHEDULE_LABEL, "run a job on a schedule"],
  ["skep.scheduler", "use an external scheduler"],
  ["skep.network.proxy-protocol", "send the PROXY protocol"],
  [PORT_LABEL_PREFIX, "publish a port on some addresses only"],
];

function applied(Subject: string, rules: readonly Rule[]): readonly Obstacle[] {
  return rules.flatMap(([applies, Cause, Remedy]) => (applies ? { Subject, Cause, Remedy } : []));
}

function skepLabels(labels: object | null | undefined): readonly string[] {
  return Object.keys(labels ?? {}).filter((label) => label.startsWith("skep."));
}

function essential(label: string): string | undefined {
  return ESSENTIAL_LABELS.find(([name]) =>
    name.endsWith(".") ? label.startsWith(name) : label === name,
  )?.[1];
}

function serviceBlockers(service: MovedService, target: Product): readonly Obstacle[] {
  const { name, spec, completions } = service;
  const cli = target === "skep" ? "docker" : "swarm";
  const inexpressible = target === "docker" ? skepLabels(spec.Labels).filter(essential) : [];
  return applied(`service ${name}`, [
    [service.isUpdating, "an update is under way", `wait for its end: ${cli} service ps ${name}`],
    [
      isJob(spec) && completions === undefined,
      "the job is running, and would start again",
      `wait for its end, or: ${cli} service rm ${name}`,
    ],
    [
      service.isRenumbered && dataOf(spec).some((source) => source.includes(".Task.Slot")),
      "its volumes are named by slot, and its slots have gaps",
      `scale it up until its slots are numbered without a gap: ${cli} service ps ${name}`,
    ],
    ...inexpressible.map((label): Rule => [
      true,
      `Docker cannot ${essential(label)} (${label})`,
      `remove that setting, or the service: swarm service rm ${name}`,
    ]),
  ]);
}

/** What blocks the move of a swarm, whatever its hosts are like. `givenSecrets` are the names of those that the user supplies. */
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
    ...snapshot.services.flatMap((service) => serviceBlockers(service, target)),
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
      `what it has written to ${anonymousVolumes.join(", ")} is lost, as with every new task`,
      "if that matters, mount a named volume there and copy the data into it",
    ],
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
      !isAlone && unpinnedVolumes(spec).length > 0,
      "it starts with empty volumes if its host is lost later",
      isBack
        ? "add a constraint that names the host"
        : `afterwards: swarm service update --label-add skep.volume=sticky ${name}`,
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

/** What changes with the move, although it does not block it. */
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
        target === "skep" && nodes.filter(({ spec }) => spec.Role === "manager").length > 1,
        "Skep's managers also need port 2378/tcp between them",
        "open it in your firewalls",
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
