import assert from "node:assert/strict";
import { hooksIn } from "../../contract/views/containers.ts";
import { containersIn } from "../../contract/api/extra-containers.ts";
import { errorWith } from "../assert-error.ts";
import { loadText, assertProblem } from "./load-text.ts";

const file = (web: string, side = "", more = ""): string => `services:
  web: { image: web, ${web} }
  side: { image: side, network_mode: "service:web", ${side} }
  db: { image: db }
  ${more}
volumes: { data: }
networks: { back: }
secrets: { pw: { external: true }, key: { external: true } }`;

function load(...given: Parameters<typeof loadText>) {
  const stack = loadText(...given);
  const web = stack.services[0]!;
  const all = containersIn(web);
  const container = (name: string) => all.get(name)!.TaskTemplate.ContainerSpec!;
  return {
    stack,
    web,
    all,
    container,
    warnings: stack.warnings.map(({ message }) => message).join("\n"),
  };
}

describe("sidecars in a Compose file", () => {
  it("start by depends_on and then as written, and stand for their owner", () => {
    const more = `chained: { image: x, network_mode: "service:first" }
  first: { image: x, network_mode: "service:web", depends_on: { db: { condition: service_healthy } } }
  user: { image: x, depends_on: [side, web] }`;
    const { stack, all, warnings } = load(
      file("depends_on: [db]", "depends_on: [first, web]", more),
    );
    assert.deepEqual([...all.keys()], ["main", "first", "side", "chained"]);
    assert.deepEqual(
      stack.services.map(({ Name, Labels }) => [Name, Labels?.["skep.depends-on"]]),
      [
        ["app_web", "app_db:healthy"],
        ["app_db", undefined],
        ["app_user", "app_web"],
      ],
    );
    assert.equal(warnings, "");
  });

  it("may repeat the settings of their owner", () => {
    const same =
      "hostname: h, dns: 10.0.0.1, networks: [back], ports: ['80:80'], restart: always, deploy: { replicas: 3, placement: { constraints: [node.role==worker] } }";
    const { stack, container, warnings } = load(file(same, same));
    assert.deepEqual(
      [container("side").Hostname, container("side").DNSConfig, warnings],
      [undefined, undefined, ""],
    );
    assert.deepEqual(
      stack.networks.map(({ name }) => name),
      ["app_back", "app_default"],
    );
  });

  it("give their platform and service labels to the owner, and take its volumes", () => {
    const { web, container } = load(
      file(
        "volumes: [data:/data, /sockets], tmpfs: /tmp",
        "volumes_from: ['web:ro'], platform: linux, deploy: { labels: { route: a } }",
      ),
    );
    assert.deepEqual(
      container("side").Mounts?.map(({ Target, ReadOnly }) => [Target, ReadOnly]),
      [
        ["/data", true],
        ["/sockets", true],
      ],
    );
    assert.equal(web.Labels?.["route"], "a");
    assert.deepEqual(web.TaskTemplate.Placement?.Constraints, ["node.platform.os==linux"]);
  });

  it("are left out without their profile", () => {
    assert.equal(load(file("", "profiles: [debug]")).all.size, 1);
  });

  it("are refused with what cannot be honoured", () => {
    for (const own of [
      "hostname: h",
      "dns: 10.0.0.1",
      "networks: [back]",
      "ports: ['80:80']",
      "scale: 2",
      "deploy: { mode: global }",
      "deploy: { placement: { constraints: [node.role==worker] } }",
    ])
      assert.throws(() => load(file("", own)), /move this to services\.web/, own);
    for (const [text, why] of [
      [file("depends_on: [side]"), /side is a sidecar of web and starts after it/],
      [file("profiles: [a]"), /no service web without its profile: add --profile a/],
      [file("network_mode: 'service:side'"), /no service owns the network: web → side → web/],
      [file("", "restart: 'no'"), /use pre_start or post_start of web/],
      [file("", "pre_start: [{ command: x }]"), /move them to services\.web/],
      [file("", "deploy: { labels: { skep.strategy: binpack } }"), /set it only for web/],
      [file("", "depends_on: [a]", "a: { image: x, depends_on: [web] }"), /web → a → web/],
    ] as const)
      assert.throws(() => load(text), why);
  });
});

describe("init steps and hooks in a Compose file", () => {
  it("store only what a step sets, and later files append", () => {
    const merged = [
      "services: { web: { pre_start: [{ command: [b] }, { image: c, per_replica: true, volumes: !reset }] } }",
    ];
    const { all } = load(
      file("user: u, pre_start: [{ command: [a] }, { command: a 'b c', volumes: [] }]"),
      { merged },
    );
    assert.deepEqual([...all.values()].slice(1, -1), [
      { TaskTemplate: { ContainerSpec: { Args: ["a"] } } },
      { TaskTemplate: { ContainerSpec: { Args: ["a", "b c"] } }, NoVolumes: true },
      { TaskTemplate: { ContainerSpec: { Args: ["b"] } } },
      { TaskTemplate: { ContainerSpec: { Image: "c" } }, PerReplica: true, NoVolumes: true },
    ]);
  });

  it("are privileged only with the flag", () => {
    const text = file(
      "pre_start: [{ command: a, privileged: true }]",
      "pre_stop: [{ command: a, privileged: true }]",
    );
    for (const allowPrivileged of [false, true]) {
      const { all, warnings } = load(text, { allowPrivileged });
      assert.equal(hooksIn(all.get("side")!)[0]?.[1].privileged, allowPrivileged);
      assert.equal(all.get("pre-start-1")?.Labels?.["skep.privileged"] === "true", allowPrivileged);
      assert.equal(warnings === "", allowPrivileged);
    }
  });

  it("are refused with other keys, or without a command", () => {
    assert.throws(
      () => load(file("pre_start: [{ command: a, tty: true }]")),
      errorWith({ reason: "not-supported", field: "services.web.pre_start.tty" }),
    );
    assert.throws(() => load(file("post_start: [{ user: a }]")), /needs a command/);
  });
});

describe("secret:// in an environment", () => {
  it("uses the mounted secret or mounts it, in each kind of container", () => {
    const env = "environment: { A: 'secret://pw' }";
    const { all, container } = load(
      file(
        `${env}, secrets: [{ source: pw, target: t }], pre_start: [{ command: a, ${env} }]`,
        env,
      ),
    );
    assert.deepEqual(
      [...all].map(([name, { Labels }]) => [
        Labels?.["skep.secret-env"],
        container(name).Secrets?.map(({ File }) => File?.Name),
        container(name).Env,
      ]),
      [
        ["A=t", ["t"], []],
        ["A=t", ["t"], []],
        ["A=pw", ["pw"], []],
      ],
    );
  });

  it("stays a plain value, with a warning, if the file has no such secret", () => {
    const { container, stack } = load(file("environment: { A: 'secret://vault/a' }"));
    assert.deepEqual(container("main").Env, ["A=secret://vault/a"]);
    assertProblem(stack.warnings[0], {
      reason: "undefined-reference",
      field: "services.web.environment",
    });
  });

  it("is refused in a hook, and where it would hide another secret", () => {
    const env = "environment: { A: 'secret://pw' }";
    assert.throws(
      () => load(file(`pre_stop: [{ command: a, ${env} }]`)),
      errorWith({ reason: "not-supported", field: "services.web.pre_stop.environment" }),
    );
    assert.throws(
      () => load(file(`${env}, secrets: [{ source: key, target: pw }]`)),
      /another one is mounted/,
    );
  });
});
