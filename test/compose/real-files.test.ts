import assert from "node:assert/strict";
import { loadText, assertProblem } from "./load-text.ts";

const containerOf = (text: string, options?: Parameters<typeof loadText>[1]) =>
  loadText(text, options).services[0]!.TaskTemplate.ContainerSpec!;

describe("what real Compose files have, with every command", () => {
  it("makes an overlay of a bridge network, and warns of the bridge's options", () => {
    const { networks, warnings } = loadText(`
services: { web: { image: web, networks: [back] } }
networks:
  back:
    driver: bridge
    driver_opts: { com.docker.network.bridge.name: br0, com.docker.network.driver.mtu: 1400 }`);
    const { Driver, Options } = networks[0]!.create;
    assert.deepEqual([Driver, Options], ["overlay", { "com.docker.network.driver.mtu": "1400" }]);
    assertProblem(warnings[0], { reason: "no-effect", field: "networks.back.driver_opts" });
  });

  it("keeps a name with dots as an alias", () => {
    const { services, networks } = loadText(`
services:
  log.index: { image: a, networks: [meet.lan] }
  log.view: { image: b, depends_on: [log.index] }
networks: { meet.lan: }`);
    assert.deepEqual(services[0]!.TaskTemplate.Networks, [
      { Target: "app_meet-lan", Aliases: ["log.index"] },
    ]);
    assert.equal(networks[0]!.name, "app_meet-lan");
    assert.equal(services[1]!.Labels!["skep.depends-on"], services[0]!.Name);
    assert.throws(
      () => loadText("services: { a.b: { image: a }, a-b: { image: a } }"),
      /has that name/,
    );
  });

  it("makes a job of a service whose completion is awaited, unless the file says otherwise", () => {
    const first = (more: string) =>
      loadText(`
services:
  migrate: { image: a, ${more} }
  web: { image: a, depends_on: { migrate: { condition: service_completed_successfully } } }`)
        .services[0]!;
    const job = { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } };
    for (const [more, Condition] of [
      ["", "none"],
      ['restart: "no"', "none"],
      ["restart: on-failure", "on-failure"],
    ] as const) {
      const { Mode, TaskTemplate } = first(more);
      assert.deepEqual([Mode, TaskTemplate.RestartPolicy], [job, { Condition }]);
    }
    for (const more of ["restart: always", "deploy: { mode: replicated }"])
      assert.deepEqual(first(more).Mode, { Replicated: {} });
  });

  it("fills an empty variable from the shell, but not from .env", () => {
    const text = 'services: { web: { image: a, environment: { A: "", B: "", C: } } }';
    const options = { files: { "/project/.env": "A=1\nC=3" }, variables: { B: "2" } };
    assert.deepEqual(containerOf(text, options).Env, ["A=", "B=2", "C=3"]);
  });

  it("reads export and blanks around = in an env_file, and refuses other blanks in a name", () => {
    const env = (content: string) =>
      containerOf("services: { web: { image: a, env_file: e } }", {
        files: { "/project/e": content },
      }).Env;
    assert.deepEqual(env("export A=1\nB = 2\nexport=3"), ["A=1", "B=2", "export=3"]);
    assert.throws(() => env("A B=1"), /blanks in the name/);
  });

  it("takes the words of restart as a condition, and the last mount for a target", () => {
    const { TaskTemplate } = loadText(`
services:
  web: { image: a, volumes: [/a:/x, /b:/x], deploy: { restart_policy: { condition: unless-stopped } } }`)
      .services[0]!;
    assert.deepEqual(TaskTemplate.RestartPolicy, { Condition: "any" });
    assert.deepEqual(TaskTemplate.ContainerSpec!.Mounts, [
      { Type: "bind", Source: "/b", Target: "/x" },
    ]);
  });

  it("lets a later file disable a check, and replace a secret at the same path", () => {
    const { Healthcheck, Secrets } = containerOf(
      `
services: { web: { image: a, healthcheck: { test: "true" }, secrets: [a] } }
secrets: { a: { external: true }, b: { external: true } }`,
      {
        merged: [
          "services: { web: { healthcheck: { disable: true }, secrets: [{ source: b, target: /run/secrets/a }] } }",
        ],
      },
    );
    assert.deepEqual(
      [Healthcheck, Secrets!.map((one) => one.SecretName)],
      [{ Test: ["NONE"] }, ["b"]],
    );
  });

  it("runs a step that has the volume of a single replica in that replica's task", () => {
    const isPerReplica = (more: string) =>
      loadText(`
services: { web: { image: a, pre_start: [{ command: chown 1 /d }], ${more} } }
volumes: { d: }`).services[0]!.Labels!["skep.pre-start"]!.includes("PerReplica");
    assert.deepEqual(["volumes: [d:/d]", "", "volumes: [d:/d], scale: 2"].map(isPerReplica), [
      true,
      false,
      false,
    ]);
  });
});
