import assert from "node:assert/strict";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { errorWith, type ExpectedError } from "../assert-error.ts";
import { loadText, problemsWith } from "./load-text.ts";

type Options = Parameters<typeof loadText>[1];
type Loaded = ReturnType<typeof loadText>;

const containerOf = ({ services }: Loaded, name = "web") =>
  services.find(({ Name }) => Name === `app_${name}`)?.TaskTemplate.ContainerSpec ?? assert.fail();
const webOf = ({ services }: Loaded): ServiceSpec =>
  services.find(({ Name }) => Name === "app_web") ?? assert.fail();
const web = (fields: string): string => `services: { web: { image: x, ${fields} } }`;

interface Reads {
  readonly title: string;
  readonly text: string;
  readonly options?: Options;
  readonly get: (loaded: Loaded) => unknown;
  readonly wanted: unknown;
}

/** Cases from the Compose specification and its reference loader, rewritten as our own files. */
const READS: readonly Reads[] = [
  {
    title: "reads .env as Compose does",
    text: web("environment: [A, B, C, D, E, F, G, H]"),
    options: {
      files: {
        "/project/.env": [
          "A=pa$$word",
          String.raw`B="pa\$word ^\d+$"`,
          "C=#ff0000 # red",
          "D=${U:-${V:-inner}} ${A:+set}",
          "EMPTY=",
          "E=<${EMPTY-default}>",
          "F='one",
          "two'",
          "export G: $2y$10",
          'H=${A:-{"a":1}}',
        ].join("\r\n"),
      },
    },
    get: (loaded) => containerOf(loaded).Env,
    wanted: [
      "A=pa$word",
      String.raw`B=pa$word ^\d+$`,
      "C=#ff0000",
      "D=inner set",
      "E=<>",
      "F=one\ntwo",
      "G=$2y$10",
      "H=pa$word",
    ],
  },
  {
    title: "takes profiles from .env",
    text: web("profiles: [b]"),
    options: { files: { "/project/.env": "COMPOSE_PROFILES=a,b" } },
    get: ({ services }) => services.length,
    wanted: 1,
  },
  {
    title: "extends within each file, so that a later one resets what was inherited",
    text: "services: { base: { image: x, ports: ['80:80'] }, web: { extends: base } }",
    options: {
      merged: ["services: { base: { environment: [DEBUG=1] }, web: { ports: !reset [] } }"],
    },
    get: (loaded) => [webOf(loaded).EndpointSpec?.Ports, containerOf(loaded).Env],
    wanted: [undefined, undefined],
  },
  {
    title: "reads the rarer forms of ports, sizes, durations and hosts",
    text: web(
      "ports: ['0:80', '::1:81:81'], stop_grace_period: 1d1h, extra_hosts: { a: [1.1.1.1, '::2'] }, deploy: { resources: { limits: { memory: .5g } } }",
    ),
    get: (loaded) => [
      webOf(loaded).EndpointSpec?.Ports?.map(({ PublishedPort }) => PublishedPort),
      webOf(loaded).Labels?.["skep.publish.81/tcp"],
      containerOf(loaded).StopGracePeriod,
      containerOf(loaded).Hosts,
      webOf(loaded).TaskTemplate.Resources?.Limits?.MemoryBytes,
    ],
    wanted: [[undefined, 81], "::1", 25 * 3600e9, ["1.1.1.1 a", "::2 a"], 1 << 29],
  },
  {
    title: "reserves the auxiliary addresses of a network",
    text: `${web("user: a")}\nnetworks: { default: { ipam: { config: [{ subnet: 10.5.0.0/24, aux_addresses: { nas: 10.5.0.9 } }] } } }`,
    get: ({ networks }) => networks[0]?.create["IPAM"],
    wanted: { Config: [{ Subnet: "10.5.0.0/24", AuxiliaryAddresses: { nas: "10.5.0.9" } }] },
  },
  {
    title: "lets a later file make a secret external",
    text: `${web("secrets: [s]")}\nsecrets: { s: { file: dev.txt } }`,
    options: { merged: ["secrets: { s: { external: true } }"] },
    get: ({ secrets }) => secrets.map(({ name, isExternal }) => [name, isExternal]),
    wanted: [["s", true]],
  },
  {
    title: "adds lists of files to each other, without repetitions",
    text: web("dns: [1.1.1.1], cap_add: [NET_ADMIN]"),
    options: { merged: ["services: { web: { dns: [1.1.1.1, 9.9.9.9], cap_add: [SYS_PTRACE] } }"] },
    get: (loaded) => {
      const { DNSConfig, CapabilityAdd } = containerOf(loaded);
      return [DNSConfig?.Nameservers, CapabilityAdd];
    },
    wanted: [
      ["1.1.1.1", "9.9.9.9"],
      ["CAP_NET_ADMIN", "CAP_SYS_PTRACE"],
    ],
  },
  {
    title: "adds a text to a list where both are allowed",
    text: web("dns: 1.1.1.1"),
    options: { merged: ["services: { web: { dns: 9.9.9.9 } }"] },
    get: (loaded) => containerOf(loaded).DNSConfig?.Nameservers,
    wanted: ["1.1.1.1", "9.9.9.9"],
  },
  {
    title: "lets the last entry for a variable win",
    text: web("environment: [MODE=release]"),
    options: { merged: ["services: { web: { environment: [MODE=debug, MODE=release] } }"] },
    get: (loaded) => containerOf(loaded).Env,
    wanted: ["MODE=release"],
  },
  {
    title: "merges extra hosts of both forms",
    text: web('extra_hosts: { a.example: "10.0.0.1" }'),
    options: { merged: ['services: { web: { extra_hosts: ["a.example:10.0.0.2", "b=::1"] } }'] },
    get: (loaded) => containerOf(loaded).Hosts,
    wanted: ["10.0.0.1 a.example", "10.0.0.2 a.example", "::1 b"],
  },
  {
    title: "merges networks given as names with networks given with aliases",
    text: `${web("networks: [a, b]")}\nnetworks: { a: , b: }`,
    options: { merged: ["services: { web: { networks: { a: { aliases: [one] } } } }"] },
    get: (loaded) =>
      webOf(loaded).TaskTemplate.Networks?.map(({ Target, Aliases }) => [Target, Aliases]),
    wanted: [
      ["app_a", ["one", "web"]],
      ["app_b", ["web"]],
    ],
  },
  {
    title: "keeps what earlier files say where a later one leaves a field empty",
    text: `${web("networks: [a], ports: ['80:80']")}\nnetworks: { a: }`,
    options: { merged: ["services: { web: { networks: , ports: } }"] },
    get: (loaded) => [
      webOf(loaded).TaskTemplate.Networks?.length,
      webOf(loaded).EndpointSpec?.Ports?.length,
    ],
    wanted: [1, 1],
  },
  {
    title: "knows a port again by address, port and protocol, whatever its form",
    text: web("ports: ['80:80', '53:53/udp']"),
    options: {
      merged: [
        "services: { web: { ports: [{ target: 80, published: 80 }, '53:53/tcp', '81:80'] } }",
      ],
    },
    get: (loaded) =>
      webOf(loaded).EndpointSpec?.Ports?.map(
        ({ PublishedPort, Protocol }) => `${PublishedPort}/${Protocol ?? "tcp"}`,
      ),
    wanted: ["53/udp", "53/tcp", "80/tcp", "81/tcp"],
  },
  {
    title: "replaces the options of another log driver, and merges those of the same",
    text: web("logging: { driver: json-file, options: { max-size: 1m, max-file: '2' } }"),
    options: {
      merged: ["services: { web: { logging: { driver: syslog, options: { tag: t } } } }"],
    },
    get: (loaded) => webOf(loaded).TaskTemplate.LogDriver,
    wanted: { Name: "syslog", Options: { tag: "t" } },
  },
  {
    title: "replaces a single limit by a soft and a hard one",
    text: web("ulimits: { nofile: 100 }"),
    options: { merged: ["services: { web: { ulimits: { nofile: { soft: 1, hard: 2 } } } }"] },
    get: (loaded) => containerOf(loaded).Ulimits,
    wanted: [{ Name: "nofile", Soft: 1, Hard: 2 }],
  },
  {
    title: "takes back single variables, also of lists, and what no other file has",
    text: web("environment: [A=1, B=2, C], ports: !reset ['80:80']"),
    options: { merged: ["services: { web: { environment: { A: !reset , C: !reset } } }"] },
    get: (loaded) => [containerOf(loaded).Env, webOf(loaded).EndpointSpec?.Ports],
    wanted: [["B=2"], undefined],
  },
  {
    title: "takes back a field of the service that another one extends",
    text: `services:
  base: { image: x, command: echo, volumes: ["/a:/a"] }
  web: { extends: { service: base }, volumes: !reset [] }`,
    get: (loaded) => [containerOf(loaded).Args, containerOf(loaded).Mounts],
    wanted: [["echo"], undefined],
  },
  {
    title: "merges the documents of one file as if they were files",
    text: `${web("user: a")}\n---\nservices: { web: { user: b, hostname: h } }\n---\n`,
    get: (loaded) => [containerOf(loaded).User, containerOf(loaded).Hostname],
    wanted: ["b", "h"],
  },
  {
    title: "takes an empty later file for one that changes nothing",
    text: web("user: a"),
    options: { merged: ["", "# nothing\n"] },
    get: (loaded) => containerOf(loaded).User,
    wanted: "a",
  },
  {
    title: "gives the name of the stack to variables, that of the last file if there are several",
    text: `name: first\n${web("hostname: '${COMPOSE_PROJECT_NAME}-web'")}`,
    options: { stack: "", merged: ["name: second"] },
    get: ({ services }) => services[0]?.TaskTemplate.ContainerSpec?.Hostname,
    wanted: "second-web",
  },
  {
    title: "reads numbers and switches from variables",
    text: web(`read_only: $B, tty: "\${B}", deploy: { replicas: $N, update_config: { parallelism: $N } },
      healthcheck: { retries: "$N" }, ulimits: { nproc: $N }, stop_grace_period: "$T"`),
    options: { variables: { B: "true", N: "5", T: "60s" } },
    get: (loaded) => {
      const { Mode, UpdateConfig } = webOf(loaded);
      const { ReadOnly, TTY, Healthcheck, Ulimits, StopGracePeriod } = containerOf(loaded);
      return [
        ReadOnly,
        TTY,
        Mode?.Replicated?.Replicas,
        UpdateConfig?.Parallelism,
        Healthcheck?.Retries,
        Ulimits?.[0]?.Hard,
        StopGracePeriod,
      ];
    },
    wanted: [true, true, 5, 5, 5, 5, 60e9],
  },
  {
    title: "leaves keys alone, and replaces variables in KEY=value entries",
    text: web("labels: { $KEY: a }, environment: ['$KEY=b']"),
    options: { variables: { KEY: "k" } },
    get: (loaded) => [containerOf(loaded).Labels?.["$KEY"], containerOf(loaded).Env],
    wanted: ["a", ["k=b"]],
  },
  {
    title: "takes names that begin with x- for names where names are expected",
    text: `x-any: { thing: [1] }
services:
  x-web: { image: x, x-own: 1, networks: [x-net], volumes: ["x-vol:/v"], healthcheck: { x-a: 1 } }
networks: { x-net: { x-b: 2 } }
volumes: { x-vol: }`,
    get: ({ services, networks }) => [services[0]?.Name, networks[0]?.name],
    wanted: ["app_x-web", "app_x-net"],
  },
  {
    title: "finds a volume whose name is a number",
    text: `${web("volumes: ['0:/zero']")}\nvolumes: { "0": }`,
    get: (loaded) => containerOf(loaded).Mounts?.[0]?.Source,
    wanted: "app_0",
  },
  {
    title: "gives networks IPv6 addresses where the file says so",
    text: `${web("networks: [a, b]")}\nnetworks: { a: { enable_ipv6: true }, b: { enable_ipv6: false } }`,
    get: ({ networks }) => networks.map(({ create }) => create["EnableIPv6"]),
    wanted: [true, undefined],
  },
  {
    title: "makes the directory of a bound volume absolute",
    text: `${web("volumes: ['v:/v']")}
volumes: { v: { driver_opts: { type: none, o: bind, device: ./data } } }`,
    get: (loaded) =>
      containerOf(loaded).Mounts?.[0]?.VolumeOptions?.DriverConfig?.Options?.["device"],
    wanted: "/project/data",
  },
  {
    title:
      "keeps variables of an included project to itself, from its .env or the file it is given",
    text: `include:
  - a/compose.yml
  - { path: b/compose.yml, env_file: [given.env] }
services: { web: { image: "\${V:-outer}", environment: [V] } }`,
    options: {
      files: {
        "/project/a/compose.yml": "services: { a: { image: '${V:-inner}', environment: [V] } }",
        "/project/a/.env": "V=dotenv",
        "/project/b/compose.yml": "services: { b: { image: '${V:-inner}', environment: [V] } }",
        "/project/b/.env": "V=unread",
        "/project/given.env": "V=given",
      },
    },
    get: (loaded) =>
      ["web", "a", "b"].map((name) => {
        const { Image, Env } = containerOf(loaded, name);
        return [Image, Env];
      }),
    wanted: [
      ["outer", ["V"]],
      ["dotenv", ["V=dotenv"]],
      ["given", ["V=given"]],
    ],
  },
  {
    title: "lets the including project's variables come first",
    text: "include: [a/compose.yml]",
    options: {
      variables: { V: "caller" },
      files: {
        "/project/a/compose.yml": "services: { web: { image: '$V' } }",
        "/project/a/.env": "V=dotenv",
      },
    },
    get: (loaded) => containerOf(loaded).Image,
    wanted: "caller",
  },
  {
    title: "includes into sections that are left empty",
    text: "include: [other.yml]\nservices:\nvolumes:\n",
    options: {
      files: {
        "/project/other.yml": "services: { web: { image: x, volumes: ['v:/v'] } }\nvolumes: { v: }",
      },
    },
    get: (loaded) => containerOf(loaded).Mounts?.[0]?.Source,
    wanted: "app_v",
  },
  {
    title: "merges several files of one include, relative to the directory that it names",
    text: `include: [{ path: [dir/one.yml, dir/two.yml], project_directory: . }]`,
    options: {
      files: {
        "/project/dir/one.yml": "services: { web: { image: x, volumes: ['./data:/d'] } }",
        "/project/dir/two.yml":
          "services: { web: { extends: { file: dir/base.yml, service: base } } }",
        "/project/dir/base.yml": "services: { base: { image: b, user: u, volumes: ['./own:/o'] } }",
      },
    },
    get: (loaded) => {
      const { Image, User, Mounts } = containerOf(loaded);
      return [Image, User, Mounts?.map(({ Source }) => Source).toSorted()];
    },
    wanted: ["b", "u", ["/project/data", "/project/dir/own"]],
  },
  {
    title: "includes a file that is reached on two ways only once",
    text: "include: [left.yml, right.yml]",
    options: {
      files: {
        "/project/left.yml": "include: [base.yml]",
        "/project/right.yml": "include: [base.yml]",
        "/project/base.yml": "services: { web: { image: x, command: [a], dns: [1.1.1.1] } }",
      },
    },
    get: (loaded) => containerOf(loaded).DNSConfig?.Nameservers,
    wanted: ["1.1.1.1"],
  },
  {
    title: "merges mappings of anchors that merge others",
    text: `x-one: &one { environment: &env { A: "1" } }
x-two: &two { <<: *one }
services: { web: { <<: *two, image: x, environment: { <<: *env, B: "2" } } }`,
    get: (loaded) => containerOf(loaded).Env,
    wanted: ["A=1", "B=2"],
  },
  ...[
    "!!merge <<: *env",
    "!!merge <<: [*env]",
    "!!merge '<<': *env",
    "!<tag:yaml.org,2002:merge> <<: *env",
    "? !!merge <<\n      : *env",
  ].map((merge) => ({
    title: `reads the tags that yq writes, as in ${JSON.stringify(merge)}`,
    text: `x-env: &env { A: "1" }
services:
  web:
    image: x
    environment:
      ${merge}
      B: !!timestamp 2001-01-01`,
    get: (loaded: Parameters<typeof containerOf>[0]) => containerOf(loaded).Env,
    wanted: ["A=1", "B=2001-01-01"],
  })),
];

interface Refuses {
  readonly title: string;
  readonly text: string;
  readonly options?: Options;
  /** The first errors, with their lines and columns. */
  readonly why: readonly ExpectedError[];
}

const REFUSES: readonly Refuses[] = [
  {
    title: "variables that expand without bound",
    text: web("user: $A"),
    options: { files: { "/project/.env": `A=1\n${"A=$A$A$A$A\n".repeat(30)}` } },
    why: [{ reason: "limit-exceeded", mentions: ["/project/.env:13:1: ", "8 MiB"] }],
  },
  {
    title: "an error after many warnings",
    text: web(`user: "${Array.from({ length: 200 }, (_, n) => `$V${n}`).join("")}", imgae: y`),
    why: [{ reason: "unknown-field", field: "services.web.imgae" }],
  },
  {
    title: "a text for a file",
    text: "hello",
    why: [{ reason: "wrong-type", mentions: [":1:1: ", "services:"] }],
  },
  {
    title: "names that are numbers or switches",
    text: "services:\n  123: { image: x }\n  web: { image: x, environment: { true: a } }",
    why: [
      { reason: "wrong-type", mentions: [":2:3: 123 "] },
      { reason: "wrong-type", mentions: [":3:35: true "] },
    ],
  },
  {
    title: "fields of the first format at the top",
    text: "web: { image: x }",
    why: [
      { reason: "missing-field", field: "services" },
      { reason: "unknown-field", field: "web", mentions: [":1:1: "] },
    ],
  },
  {
    title: "lists and texts where services are expected",
    text: "services: [{ web: { image: x } }]",
    why: [{ reason: "wrong-type", field: "services", mentions: [":1:1: "] }],
  },
  {
    title: "a text for a service",
    text: "services:\n  web: nginx",
    why: [{ reason: "wrong-type", field: "services.web", mentions: ["compose.yml:2:3: "] }],
  },
  {
    title: "names that no service in a swarm can have",
    text: "services:\n  web app: { image: x }",
    why: [
      { reason: "invalid-name", field: "services.web app", mentions: [":2:3: ", '"app_web app"'] },
    ],
  },
  {
    title: "words that a field does not know",
    text: `services:
  web:
    image: x
    deploy:
      restart_policy: { condition: alway }
      update_config: { order: first }`,
    why: [
      {
        reason: "invalid-value",
        field: "services.web.deploy.update_config.order",
        mentions: [":6:24: ", "stop-first, start-first"],
      },
      {
        reason: "invalid-value",
        field: "services.web.deploy.restart_policy.condition",
        mentions: [":5:25: ", '"alway"'],
      },
    ],
  },
  {
    title: "a list for an image",
    text: "services:\n  web:\n    image: [a, b]",
    why: [{ reason: "wrong-type", field: "services.web.image", mentions: [":3:5: "] }],
  },
  {
    title: "a text for variables",
    text: "services:\n  web:\n    image: x\n    environment: A=1",
    why: [
      {
        reason: "wrong-type",
        field: "services.web.environment",
        mentions: [":4:5: ", "KEY=VALUE"],
      },
    ],
  },
  {
    title: "a list for the value of a variable",
    text: "services:\n  web:\n    image: x\n    environment:\n      A: [1]",
    why: [{ reason: "wrong-type", field: "services.web.environment", mentions: [":4:5: ", " A "] }],
  },
  {
    title: "unknown fields at any depth",
    text: "services:\n  web:\n    image: x\n    deploy:\n      resources:\n        impossible: { x: 1 }",
    why: [
      {
        reason: "unknown-field",
        field: "services.web.deploy.resources.impossible",
        mentions: [":6:9: "],
      },
    ],
  },
  {
    title: "an external volume with a driver",
    text: `${web("user: a")}\nvolumes:\n  v: { external: true, driver: d }`,
    why: [{ reason: "conflicting-options", field: "volumes.v.external", mentions: [":3:8: "] }],
  },
  {
    title: "two names for one external object",
    text: `${web("user: a")}\nsecrets:\n  s: { name: a, external: { name: b } }`,
    why: [{ reason: "conflicting-options", field: "secrets.s.external", mentions: [":3:17: "] }],
  },
  {
    title: "a secret from two sources",
    text: `${web("user: a")}\nsecrets:\n  s: { file: a, environment: B }`,
    why: [{ reason: "conflicting-options", field: "secrets.s.file", mentions: [":3:8: "] }],
  },
  {
    title: "an empty secret, and one that is too large",
    text: `${web("user: a")}\nsecrets:\n  a: { file: a }\n  b: { file: b }`,
    options: { files: { "/project/a": "", "/project/b": "x".repeat(500 << 10) } },
    why: [
      { reason: "invalid-value", field: "secrets.a.file", mentions: [":3:8: "] },
      { reason: "limit-exceeded", field: "secrets.b.file", mentions: [":4:8: ", "500 KiB"] },
    ],
  },
  {
    title: "a bind without a source",
    text: "services:\n  web:\n    image: x\n    volumes: [{ type: bind, target: /a }]",
    why: [{ reason: "missing-field", field: "services.web.volumes", mentions: [":4:5: ", "/a"] }],
  },
  {
    title: "unknown options of a mount",
    text: "services:\n  web:\n    image: x\n    volumes: [{ type: tmpfs, target: /a, foo: 1 }]",
    why: [{ reason: "unknown-field", field: "services.web.volumes.foo", mentions: [":4:42: "] }],
  },
  {
    title: "a negative size",
    text: "services:\n  web:\n    image: x\n    volumes: [{ type: tmpfs, target: /a, tmpfs: { size: -1 } }]",
    why: [{ field: "services.web.volumes.tmpfs.size", mentions: [":4:51: "] }],
  },
  {
    title: "services that wait for each other",
    text: `services:
  a: { image: x, depends_on: [b] }
  b: { image: x, depends_on: { c: { condition: service_healthy } } }
  c: { image: x, depends_on: [a] }`,
    why: [
      {
        reason: "dependency-cycle",
        field: "services.a.depends_on",
        mentions: [":2:18: ", "a → b → c → a"],
      },
    ],
  },
  {
    title: "a service that waits for itself",
    text: "services:\n  a: { image: x, depends_on: [a] }",
    why: [
      {
        reason: "dependency-cycle",
        field: "services.a.depends_on",
        mentions: [":2:18: ", "a → a"],
      },
    ],
  },
  {
    title: "a dependency whose profile is not wanted",
    text: "services:\n  a: { image: x, depends_on: [b] }\n  b: { image: x, profiles: [debug] }",
    why: [{ reason: "undefined-reference", mentions: [":2:18: ", "--profile debug"] }],
  },
  {
    title: "files that include each other",
    text: "include: [a.yml]",
    options: {
      files: { "/project/a.yml": "include: [b.yml]", "/project/b.yml": "include:\n  - a.yml" },
    },
    why: [{ reason: "dependency-cycle", mentions: ["b.yml:2:5: ", "/project/a.yml"] }],
  },
  {
    title: "a text for what is included",
    text: "include: a.yml",
    why: [{ reason: "wrong-type", mentions: [":1:1: include: "] }],
  },
  {
    title: "an included file without the variables that it names",
    text: "include: [{ path: a.yml, env_file: none.env }]",
    options: { files: { "/project/a.yml": web("user: a") } },
    why: [{ reason: "undefined-reference", mentions: [":1:36: ", "/project/none.env"] }],
  },
  {
    title: "a wrong field of an included file, at its place",
    text: "include: [a.yml]",
    options: { files: { "/project/a.yml": "services:\n  web:\n    image: x\n    unknown: 1" } },
    why: [
      {
        reason: "unknown-field",
        field: "services.web.unknown",
        mentions: ["/project/a.yml:4:5: "],
      },
    ],
  },
  {
    title: "an anchor that merges itself",
    text: `x-a: &a\n  b: { <<: *a }\n${web("user: a")}`,
    why: [{ reason: "dependency-cycle", mentions: ["compose.yml:2:"] }],
  },
  {
    title: "a duplicate field, also if one of them resets it",
    text: "services:\n  web:\n    image: x\n    command: a\n    command: !reset b",
    why: [{ reason: "syntax", mentions: [":5:5: "] }],
  },
];

describe("the Compose specification", () => {
  for (const { title, text, options, get, wanted } of READS)
    it(title, () => {
      assert.deepEqual(get(loadText(text, options)), wanted);
    });
  for (const { title, text, options, why } of REFUSES)
    it(`refuses ${title}`, () => {
      assert.throws(() => loadText(text, options), problemsWith(...why));
    });

  it("refuses an empty file", () => {
    assert.throws(() => loadText("# nothing\n"), { message: "compose.yml is empty" });
  });

  it("refuses a quote in .env that is never closed, without the value", () => {
    const files = { "/project/.env": "A=1\nB='hunter2\n" };
    const load = () => loadText(web("user: a"), { files });
    assert.throws(load, errorWith({ reason: "syntax", mentions: ["/project/.env:2:1: "] }));
    assert.throws(load, (error) => !String(error).includes("hunter2"));
  });
});
