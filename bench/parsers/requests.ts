import {
  BOMBS,
  composeFilesOf,
  LARGE_STACKS,
  times,
  type Files,
} from "../../test/fuzz/large-stacks.ts";
import type { HttpClient } from "../writes/http-client.ts";

/** One or more requests to a manager. A refusal rejects. */
export type Requests = (client: HttpClient) => Promise<unknown>;

/** Slightly below the limit for a request body. */
const VALUES = 84_900;
const TEXTS = VALUES / 3;
const MAP_ENTRIES = VALUES / 8;
const PORTS = 10_240;
/** A port with two fields counts as 3 values, and its label as 8. */
const LABELLED_PORTS = VALUES / 11;
const LABEL_BYTES = 500_000;
/** Length of the lists that the leader processes for each task. */
const ENTRIES = 1_000;
const BYTES = 4_000_000;
/** Slightly below the limit for a request line. */
const QUERY_BYTES = 60_000;

const many = <T>(count: number, item: (index: number) => T): readonly T[] =>
  Array.from({ length: Math.floor(count) }, (_, index) => item(index));

const pairs = (count: number, value = "v"): object =>
  Object.fromEntries(many(count, (i) => [`k${i}`, value]));

function stackBody(files: Files): object {
  const Files = Object.entries(files).map(([Path, text]) => ({ Path, Data: btoa(text) }));
  return { Files, ComposeFiles: composeFilesOf(files), ResolveImage: "never" };
}

function plan(files: () => Files): Requests {
  return (client) => client.call("POST", "/skep/v1/stacks/big/plan", stackBody(files()));
}

interface Parts {
  readonly container?: object;
  readonly task?: object;
  readonly service?: object;
}

/** Tries again if the controllers have written the service in between. */
async function update(client: HttpClient, spec: object, version: string): Promise<unknown> {
  const { Version } = (await client.call("GET", "/services/big")) as Versioned;
  return client
    .call("POST", `/services/big/update?version=${Version.Index}`, spec, version)
    .catch((error: Error) => {
      if (!error.message.includes("out of sequence")) throw error;
      return update(client, spec, version);
    });
}

/** Plans and creates a service, reads it, and updates it with the oldest and the current API version. */
function service(parts: (round: number) => Parts): Requests {
  const specOf = (round: number): object => {
    const { container, task, service: rest } = parts(round);
    const TaskTemplate = {
      ContainerSpec: { Image: "x", ...container },
      ForceUpdate: round,
      ...task,
    };
    return { Name: "big", TaskTemplate, ...rest };
  };
  return async (client) => {
    await client.call("POST", "/skep/v1/services/plan", specOf(0));
    await client.call("POST", "/services/create", specOf(0));
    for (const [round, version] of ["1.41", "1.24"].entries()) {
      await client.call("GET", "/tasks");
      await update(client, specOf(round + 1), version);
    }
  };
}

interface Versioned {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: object;
}

const container = (fields: (round: number) => object): Requests =>
  service((round) => ({ container: fields(round) }));

const ports = (count: number, PublishMode: string, isChosen = false): Requests =>
  service((round) => ({
    service: {
      EndpointSpec: {
        Ports: many(count, (i) => ({
          Protocol: "udp",
          TargetPort: i + 1 + round,
          PublishedPort: isChosen ? 0 : 10_000 + i,
          PublishMode,
        })),
      },
    },
  }));

function post(path: string, body: () => object): Requests {
  return (client) => client.call("POST", path, body());
}

function filtered(path: string, key: string): Requests {
  const filters = JSON.stringify({ [key]: many(QUERY_BYTES / 14, (i) => `k${i}`) });
  return (client) => client.call("GET", `${path}?filters=${encodeURIComponent(filters)}`);
}

async function secrets(client: HttpClient): Promise<unknown> {
  const { ID } = (await client.call("POST", "/secrets/create", {
    Name: "s",
    Data: "YQ==",
  })) as Versioned;
  const Secrets = many(ENTRIES, (i) => ({
    SecretID: ID,
    SecretName: "s",
    File: { Name: `f${i}` },
  }));
  return container(() => ({ Secrets }))(client);
}

async function nodeLabels(client: HttpClient): Promise<void> {
  for (const Labels of [pairs(MAP_ENTRIES), {}]) {
    const [node] = (await client.call("GET", "/nodes")) as readonly [Versioned];
    await client.call("POST", `/nodes/${node.ID}/update?version=${node.Version.Index}`, {
      ...node.Spec,
      Labels,
    });
  }
}

async function changedStack(client: HttpClient): Promise<unknown> {
  const body = (value: string): object =>
    stackBody({
      "compose.yaml": `x-e: &e {${times(4_000, (i) => `k${i}: ${value},`)}}\nservices:\n${times(50, (i) => `  s${i}: {image: x, environment: *e, labels: *e}\n`)}`,
    });
  await client.call("POST", "/skep/v1/stacks/big", body("a"));
  return client.call("POST", "/skep/v1/stacks/big/plan", body("b"));
}

/** The most expensive requests of each kind, by name. */
export const REQUESTS: Readonly<Record<string, Requests>> = {
  ...Object.fromEntries(
    Object.entries(LARGE_STACKS).map(([name, { make, most }]) => [
      `stack/${name}`,
      plan(() => make(most)),
    ]),
  ),
  ...Object.fromEntries(
    Object.entries(BOMBS).map(([name, [files]]) => [`bomb/${name}`, plan(() => files)]),
  ),
  "stack/changed": changedStack,
  "service/env": container((round) => ({ Env: many(TEXTS, (i) => `K${i}=${round}`) })),
  "service/replicas": service(() => ({
    container: { Env: many(TEXTS / 2, (i) => `K${i}=v`) },
    service: { Mode: { Replicated: { Replicas: 200 } }, Labels: pairs(MAP_ENTRIES / 10) },
  })),
  "service/args": container(() => ({ Args: many(TEXTS, String) })),
  "service/long-value": container(() => ({ Env: [`A=${"a".repeat(BYTES / 4)}`] })),
  "service/labels": service((round) => ({ service: { Labels: pairs(MAP_ENTRIES, `${round}`) } })),
  "service/container-labels": container((round) => ({ Labels: pairs(MAP_ENTRIES, `${round}`) })),
  "service/mounts": container(() => ({
    Mounts: many(ENTRIES, (i) => ({ Type: "volume", Source: `v${i}`, Target: `/${i}` })),
  })),
  "service/empty-mounts": container(() => ({ Mounts: many(VALUES / 2, () => ({})) })),
  "service/secrets": secrets,
  "service/ports": ports(PORTS, "ingress"),
  "service/host-ports": ports(PORTS, "host"),
  "service/port-labels": service(() => ({
    service: {
      Labels: Object.fromEntries(
        many(LABELLED_PORTS, (i) => [`skep.publish.${10_000 + i}/tcp`, "127.0.0.1,::1"]),
      ),
      EndpointSpec: {
        Ports: many(LABELLED_PORTS, (i) => ({ TargetPort: 80, PublishedPort: 10_000 + i })),
      },
    },
  })),
  "service/too-many-ports": ports(VALUES / 5, "ingress"),
  "service/chosen-ports": ports(2_700, "ingress", true),
  "service/constraints": service(() => ({
    task: { Placement: { Constraints: many(ENTRIES, (i) => `node.id!=${i}`) } },
  })),
  "service/preferences": service(() => ({
    task: {
      Placement: {
        Preferences: many(100, (i) => ({ Spread: { SpreadDescriptor: `node.labels.${i}` } })),
      },
    },
  })),
  "service/networks": service(() => ({
    task: { Networks: many(ENTRIES, () => ({ Target: "host" })) },
  })),
  "service/depends-on": service(() => ({
    service: { Labels: { "skep.depends-on": times(LABEL_BYTES / 7, (i) => `s${i}`, ",") } },
  })),
  "service/affinities": service(() => ({
    service: { Labels: { "skep.affinity": times(LABEL_BYTES / 7, (i) => `s${i}`, ",") } },
  })),
  "service/schedule": service(() => ({
    service: {
      Mode: { ReplicatedJob: {} },
      Labels: { "skep.schedule": `${"1,".repeat(500)}1 * * * *` },
    },
  })),
  "service/template": container(() => ({ Hostname: "{{.Task.ID}}".repeat(1_300) })),
  "service/long-template": container(() => ({
    Env: [`A=${"{{.}}".repeat(9_000)}{{${"1 ".repeat(BYTES / 5)}}}`],
  })),
  "service/templates": container(() => ({ Env: many(10_000, () => "A={{.Task.ID}}") })),
  "service/image": service(() => ({
    container: { Image: `${":".repeat(BYTES)}\n!` },
    service: { Labels: { "skep.runtime": "process" } },
  })),
  "service/small-maps": container(() => ({
    Mounts: many(ENTRIES, (i) => ({
      Type: "volume",
      Source: `v${i}`,
      Target: `/${i}`,
      VolumeOptions: { Labels: Object.fromEntries(many(16, (k) => [`k${i}.${k}`, "v"])) },
    })),
  })),
  "other/plan-replicas": post("/skep/v1/services/plan", () => ({
    Name: "big",
    TaskTemplate: { ContainerSpec: { Image: "process", Command: ["true"] } },
    Labels: { "skep.runtime": "process" },
    Mode: { Replicated: { Replicas: 200_000 } },
  })),
  "other/create-replicas": post("/services/create", () => ({
    Name: "big",
    TaskTemplate: { ContainerSpec: { Image: "x" } },
    Mode: { Replicated: { Replicas: 200_000 } },
  })),
  "other/unknown-fields": post("/services/create", () => pairs(MAP_ENTRIES)),
  "other/config": post("/configs/create", () => ({
    Name: "big",
    Data: btoa("a".repeat(1_000_000)),
    Labels: pairs(MAP_ENTRIES),
  })),
  "other/network": post("/networks/create", () => ({
    Name: "big",
    Driver: "overlay",
    Options: pairs(MAP_ENTRIES),
  })),
  "other/subnets": post("/networks/create", () => ({
    Name: "big",
    Driver: "overlay",
    IPAM: {
      Config: many(VALUES / 2, (i) => ({
        Subnet: `100.${64 + (i >> 12)}.${(i >> 4) & 255}.${(i & 15) << 4}/28`,
      })),
    },
  })),
  "other/node-labels": nodeLabels,
  "other/label-filter": filtered("/services", "label"),
  "other/name-filter": filtered("/tasks", "name"),
};
