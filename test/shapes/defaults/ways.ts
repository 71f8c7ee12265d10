/** The ways to create a service, and to give it a new release. Each goes through the product's own translation. */
import { relative } from "node:path/posix";
import { send, type Api } from "../../../client/api.ts";
import { loadStack } from "../../../compose/load.ts";
import type { Project } from "../../../compose/project-paths.ts";
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import type { Mount, ServiceSpec } from "../../../contract/api/service-types.ts";
import type { Command } from "../operations.ts";
import { PROJECT, STACK } from "../shapes.ts";
import type { SimCluster } from "../sim/cluster.ts";
import { swarmCommand } from "../sim/swarm-command.ts";
import { FILE, type Described } from "./application.ts";
import { deployStack } from "../../../client/stack/deploy.ts";

interface Way {
  /** Whether the services belong to a stack, whose name then stands for them. */
  readonly isStack: boolean;
  readonly deploy: (services: readonly Described[], cluster: SimCluster) => Command;
}

const HEALTH_CHECK = { Test: ["CMD", "ready"], Interval: 1e9 };

const nameOf = ({ key }: Described): string => `${STACK}_${key}`;

function mountFlag({ Type, Source, Target, VolumeOptions }: Mount): string {
  const options = Object.entries(VolumeOptions?.DriverConfig?.Options ?? {});
  const fields = [`type=${Type}`, ...(Source ? [`source=${Source}`] : []), `target=${Target}`];
  return [...fields, ...options.map(([key, value]) => `volume-opt=${key}=${value}`)].join();
}

function createArgs(service: Described): readonly string[] {
  const { image, replicas, mounts, labels, constraints } = service;
  return [
    `--name=${nameOf(service)}`,
    `--replicas=${replicas}`,
    "--health-cmd=ready",
    "--health-interval=1s",
    ...mounts.map((mount) => `--mount=${mountFlag(mount)}`),
    ...Object.entries(labels).map((label) => `--label=${label.join("=")}`),
    ...constraints.map((constraint) => `--constraint=${constraint}`),
    image,
  ];
}

/** The least that a program has to send. */
function plainSpec(service: Described): ServiceSpec {
  const { image, replicas, mounts, labels, constraints } = service;
  return {
    Name: nameOf(service),
    Labels: labels,
    TaskTemplate: {
      ContainerSpec: { Image: image, Mounts: mounts, Healthcheck: HEALTH_CHECK },
      Placement: { Constraints: constraints },
    },
    Mode: { Replicated: { Replicas: replicas } },
  };
}

/** What the client of Docker 28.2 sends for the service of a stack. */
function dockerSpec(service: Described): ServiceSpec {
  const { TaskTemplate, ...plain } = plainSpec(service);
  const Labels = { [STACK_LABEL]: STACK };
  const Mounts = service.mounts.map((mount) =>
    mount.Type === "volume" && mount.Source
      ? { ...mount, VolumeOptions: { Labels, ...mount.VolumeOptions } }
      : mount,
  );
  const Privileges = { CredentialSpec: null, SELinuxContext: null, NoNewPrivileges: false };
  return {
    ...plain,
    Labels: { ...service.labels, "com.docker.stack.image": service.image, ...Labels },
    TaskTemplate: {
      ...TaskTemplate,
      ContainerSpec: { ...TaskTemplate.ContainerSpec, Labels, Privileges, Mounts },
      Resources: {},
      Networks: [{ Target: `${STACK}_default`, Aliases: [service.key] }],
    },
    EndpointSpec: {},
  };
}

/** Docker's client keeps the counter of forced updates, and replaces everything else. */
async function put(api: Api, spec: ServiceSpec): Promise<unknown> {
  const old = (await send(api, "GET /services")).find(({ Spec }) => Spec.Name === spec.Name);
  const ForceUpdate = old?.Spec.TaskTemplate.ForceUpdate ?? 0;
  const body = { ...spec, TaskTemplate: { ...spec.TaskTemplate, ForceUpdate } };
  if (!old) return send(api, "POST /services/create", { body });
  const query = { version: old.Version.Index };
  return send(api, "POST /services/:id/update", { id: old.ID, query, body });
}

function composeFile(services: readonly Described[]): object {
  const volumes: Record<string, object> = {};
  const shortForm = ({ Type, Source = "", Target = "", VolumeOptions }: Mount): string => {
    if (Source === "") return Target;
    if (Type === "bind")
      return `${Source.startsWith(PROJECT) ? `./${relative(PROJECT, Source)}` : Source}:${Target}`;
    volumes["data"] = { name: Source, driver_opts: VolumeOptions?.DriverConfig?.Options };
    return `data:${Target}`;
  };
  const entries = services.map(({ key, image, replicas, mounts, labels, constraints }) => [
    key,
    {
      image,
      volumes: mounts.map(shortForm),
      healthcheck: { test: HEALTH_CHECK.Test, interval: "1s" },
      deploy: { replicas, labels, placement: { constraints } },
    },
  ]);
  return { services: Object.fromEntries(entries), volumes };
}

const FOLDER: Project = {
  kindOf: (path) => (path === FILE ? "file" : "directory"),
  filesIn: (path) => (path === FILE ? [{ Path: "", Mode: 0o644, UID: 0, GID: 0 }] : []),
  directoriesIn: () => [],
};

export const WAYS = {
  "swarm service create": {
    isStack: false,
    deploy:
      (services, cluster) =>
      async ({ api, client }) => {
        const names = (await send(api, "GET /services")).map(({ Spec }) => Spec.Name);
        for (const one of services) {
          const [verb, args] = names.includes(nameOf(one))
            ? ["update", [`--image=${one.image}`, `--replicas=${one.replicas}`, nameOf(one)]]
            : ["create", createArgs(one)];
          const common = ["service", verb, "--detach", "--no-resolve-image"];
          await swarmCommand(cluster, client, [...common, ...args]);
        }
      },
  },

  "docker stack deploy": {
    isStack: true,
    deploy:
      (services) =>
      async ({ api }) => {
        const body = {
          Name: `${STACK}_default`,
          Driver: "overlay",
          Labels: { [STACK_LABEL]: STACK },
        };
        const networks = await send(api, "GET /networks");
        if (networks.every(({ Name }) => Name !== body.Name))
          await send(api, "POST /networks/create", { body });
        for (const one of services) await put(api, dockerSpec(one));
      },
  },

  "swarm up": {
    isStack: true,
    deploy: (services) => (work) => {
      const bytes = Buffer.from(JSON.stringify(composeFile(services)));
      const stack = loadStack([{ path: `${PROJECT}/compose.yaml`, bytes }], {
        stack: STACK,
        directory: PROJECT,
        variables: {},
        profiles: [],
        readFile: (path) => (path === FILE ? Buffer.from("users: []\n") : undefined),
        project: FOLDER,
      });
      return deployStack(work, stack, { resolveImage: "never" });
    },
  },

  "the API": {
    isStack: false,
    deploy:
      (services) =>
      async ({ api }) => {
        for (const one of services) await put(api, plainSpec(one));
      },
  },
} as const satisfies Record<string, Way>;

export type WayName = keyof typeof WAYS;
