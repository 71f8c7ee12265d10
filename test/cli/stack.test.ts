import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { call } from "../../tools/demo/api.ts";
import { make } from "../../proto/codec.ts";
import { PocketCluster } from "../api/pocket-cluster.ts";
import { OWN_ADDRESS } from "../fakes/loopback.ts";
import { reservePort } from "../fakes/reserve-port.ts";
import { SWARM } from "../system/swarm-process.ts";
import { assertMentions } from "../assert-error.ts";
import { problemsWith } from "../compose/load-text.ts";
import { runSwarm, type Run } from "./harness.ts";

const APP = `services:
  web: { image: "nginx:1", configs: [c], depends_on: [db], deploy: { replicas: 2, update_config: { monitor: 1ms } } }
  db: { image: "pg:1", secrets: [s], deploy: { update_config: { monitor: 1ms } } }
configs: { c: { file: c.txt } }
secrets: { s: { file: s.txt } }
`;

describe("swarm stack", function () {
  this.timeout(20_000);
  let directory: string;
  let cluster: PocketCluster;
  let files: Record<string, string>;

  const swarm = (...args: readonly string[]): Promise<Run> => answering("", ...args);
  /** Runs a command on a terminal whose user gives `answer` when asked; without one, there is no terminal. */
  const answering = (answer: string, ...args: readonly string[]): Promise<Run> =>
    runSwarm(args, undefined, {
      files,
      env: { SWARM_HOST: `unix://${join(directory, "s.sock")}` },
      answer,
      terminal: { isInputTTY: answer !== "" },
    });
  const succeeds = async (...args: readonly string[]): Promise<string> => {
    const run = await swarm(...args);
    assert.equal(run.status, 0, run.err);
    return run.out;
  };

  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), "skep-stack-"));
    cluster = await PocketCluster.open(join(directory, "s.sock"));
    await call(join(directory, "s.sock"), "POST", "/swarm/init", { ListenAddr: "0.0.0.0:2377" });
    files = { "compose.yaml": APP, [resolve("c.txt")]: "one", [resolve("s.txt")]: "secret" };
  });

  afterEach(async () => {
    await cluster.close();
    await rm(directory, { recursive: true, force: true });
  });

  it("deploys an application in the order of its dependencies, and waits until it runs", async () => {
    const out = await succeeds("stack", "deploy", "--resolve-image", "never", "app");
    assert.match(
      out,
      /Creating network app_default\nCreating secret app_s\nCreating config app_c\nCreating service app_db\nCreating service app_web\n/,
    );
    assert.match(out, /All 2 services run\.\n$/);
    assert.equal(await succeeds("stack", "cat", "app"), APP);
    assert.equal(await succeeds("stack", "ls", "--format", "{{.Name}} {{.Services}}"), "app 2\n");
    const services = await succeeds(
      "stack",
      "services",
      "app",
      "--format",
      "{{.Name}} {{.Replicas}}",
    );
    assert.equal(services, "app_db 1/1\napp_web 2/2\n");
    assert.equal((await succeeds("stack", "ps", "-q", "app")).split("\n").length, 4);
  });

  it("names the line that pins a service with a local volume, unless there is only one node", async () => {
    files["compose.yaml"] = `services:
  db: { image: "pg:1", volumes: ["rows:/data"] }
  pinned: { image: "pg:1", volumes: ["rows:/data"], deploy: { labels: { skep.volume: sticky } } }
volumes: { rows: {} }
`;
    const deploy = ["stack", "deploy", "--resolve-image", "never", "-d", "app"];
    assert.match(await succeeds("info"), /^ +Volume Policy: wait$/m);
    assert.match(
      (await swarm(...deploy)).err,
      /^.*app_db, app_pinned.*skep\.volume=start-empty\n$/,
    );
    assert.equal((await swarm(...deploy)).err, "");
    await succeeds("update", "--volume-policy", "start-empty");
    await succeeds("update", "--task-history-limit", "3");
    assert.match(await succeeds("info"), /^ +Volume Policy: start-empty$/m);
    assert.equal(
      (await swarm(...deploy)).err,
      "Note: if its node is lost, app_db starts elsewhere without the data in app_rows. " +
        "To pin it, add this line to its deploy.labels: skep.volume: sticky\n",
    );
    await succeeds("update", "--volume-policy", "wait");
    await succeeds("update", "--task-history-limit", "3");
    assert.match(await succeeds("info"), /^ +Volume Policy: wait$/m);
    assert.equal((await swarm(...deploy)).err, "");
    await succeeds("update", "--volume-policy", "default");
    assert.doesNotMatch(await succeeds("info", "--format", "json"), /skep\.volume-policy/);
    await succeeds("update", "--volume-policy", "start-empty");
    assert.match((await swarm(...deploy)).err, /^Note: /);
    await succeeds("node", "rm", "--force", "w".repeat(25));
    assert.equal((await swarm(...deploy)).err, "");
  });

  it("gives access to nodes only with --allow-privileged, and says when a service gains or loses it", async () => {
    files["compose.yaml"] =
      "services: { web: { image: x, privileged: true, pid: host, network_mode: host } }";
    const deploy = ["stack", "deploy", "--resolve-image", "never", "-d", "app"];
    const labels = async (): Promise<string> =>
      succeeds("service", "inspect", "-f", "{{json .Spec.Labels}}", "app_web");
    const access = "access to its nodes: privileged, pid=host, network=host";
    const first = await swarm(...deploy);
    assert.equal(first.status, 0);
    assert.equal(first.err.match(/has no effect without .* --allow-privileged/g)?.length, 3);
    assert.doesNotMatch(await labels(), /skep/);
    assert.match(
      await succeeds("stack", "diff", "--allow-privileged", "app"),
      new RegExp(`gains ${access}`),
    );
    assert.equal(
      (await swarm(...deploy, "--allow-privileged")).err,
      `Service app_web gains ${access}.\n`,
    );
    assert.match(await labels(), /"skep.privileged":"true","skep.host-namespaces":"pid"/);
    assert.equal(
      await succeeds("stack", "diff", "--allow-privileged", "app"),
      "Nothing would change.\n",
    );
    assert.match(await succeeds(...deploy, "--plan"), new RegExp(`loses ${access}`));
    assert.match((await swarm(...deploy)).err, new RegExp(`Service app_web loses ${access}`));
    assert.doesNotMatch(await labels(), /skep/);
    await succeeds("service", "rollback", "-d", "app_web");
    assert.match(await labels(), /"skep.privileged":"true"/);
  });

  it("says once that a service gets settings from keys that were ignored", async () => {
    const deploy = ["stack", "deploy", "--resolve-image", "never", "-d", "app"];
    const keys = 'restart: "no", security_opt: [no-new-privileges], mem_swappiness: 0, mem_limit';
    files["compose.yaml"] = "services: { web: { image: x } }";
    await succeeds(...deploy);
    files["compose.yaml"] = `services: { web: { image: y, ${keys}: 8m } }`;
    const said =
      /^Service app_web gets settings from keys .* ignores: Privileges.NoNewPrivileges false → true; Resources.Limits.MemoryBytes 8388608; Resources.MemorySwappiness 0; RestartPolicy.Condition none\. /;
    assert.match((await swarm(...deploy, "--plan")).err, said);
    assert.match((await swarm(...deploy)).err, said);
    assert.equal(await succeeds("stack", "diff", "app"), "Nothing would change.\n");
    files["compose.yaml"] = `services: { web: { image: y, ${keys}: 9m } }`;
    assert.equal((await swarm(...deploy)).err, "");
  });

  it("reserves GPUs under the kind that the nodes offer", async () => {
    const named = { kind: "NVIDIA-GPU", value: "GPU-1" };
    const resources = make("Resources", {
      generic: [make("GenericResource", { resource: "named", named })],
    });
    await cluster.store.update((tx) => {
      for (const node of tx.view.node.all())
        tx.update("node", {
          ...node,
          description: make("NodeDescription", { ...node.description, resources }),
        });
    });
    files["compose.yaml"] = "services: { web: { image: x, gpus: [{ count: 1 }] } }";
    await succeeds(
      "stack",
      "deploy",
      "--resolve-image",
      "never",
      "-d",
      "--allow-privileged",
      "app",
    );
    assert.match(
      await succeeds("service", "inspect", "app_web"),
      /"Kind": "NVIDIA-GPU",\s+"Value": 1/,
    );
  });

  it("changes nothing when nothing has changed, and reports that in advance", async () => {
    await succeeds("stack", "deploy", "--resolve-image", "never", "-d", "app");
    const tasks = await succeeds("stack", "ps", "-q", "app");
    assert.equal(await succeeds("stack", "diff", "app"), "Nothing would change.\n");
    await succeeds("stack", "deploy", "--resolve-image", "never", "app");
    assert.equal(await succeeds("stack", "ps", "-q", "app"), tasks);
    files["compose.yaml"] = APP.replace("nginx:1", "nginx:2").replace("replicas: 2", "replicas: 1");
    const plan = await succeeds("stack", "deploy", "--plan", "app");
    assert.match(
      plan,
      /~ service app_web\n.*Replicas 2 → 1\n +Image nginx:1 → nginx:2\n +tasks: .* replaced/,
    );
  });

  it("versions a config whose file has changed, and keeps the old version for rollback", async () => {
    await succeeds("stack", "deploy", "--resolve-image", "never", "-d", "app");
    files[resolve("c.txt")] = "two";
    files[resolve("s.txt")] = "changed";
    const plan = await succeeds("stack", "diff", "app");
    assert.match(plan, /^~ secret app_s: other content, as app_s.2\n~ config app_c: other content/);
    assert.match(plan, /~ service app_web\n +Configs.c app_c → app_c.2\n +tasks: 2 replaced/);
    files[resolve("s.txt")] = "secret";
    await succeeds("stack", "deploy", "--resolve-image", "never", "-d", "app");
    const names = await succeeds("config", "ls", "--filter", "name=app_c", "--format", "{{.Name}}");
    assert.deepEqual(names.trim().split("\n").toSorted(), ["app_c", "app_c.2"]);
    assert.equal(await succeeds("secret", "ls", "--format", "{{.Name}}"), "app_s\n");
    files[resolve("c.txt")] = "one";
    await succeeds("stack", "deploy", "--resolve-image", "never", "-d", "app");
    const used = await succeeds(
      "service",
      "inspect",
      "app_web",
      "--format",
      "{{(index .Spec.TaskTemplate.ContainerSpec.Configs 0).ConfigName}}",
    );
    assert.equal(used, "app_c\n");
  });

  it("plans which tasks are replaced, where, and the extra resources needed", async () => {
    const withImage = (tag: string): string => `services:
  web:
    image: "nginx:${tag}"
    networks: [host]
    deploy:
      replicas: 3
      resources: { reservations: { cpus: "0.5", memory: 100M } }
      update_config: { parallelism: 2, order: start-first }
networks: { host: { external: true } }
`;
    files["compose.yaml"] = withImage("1");
    assert.match(
      await succeeds("stack", "diff", "app"),
      /^\+ service app_web\n +Image nginx:1\n +tasks: 3 added.*, reserving 1.5 CPUs, 300MiB\n/,
    );
    await succeeds("stack", "deploy", "--resolve-image", "never", "-d", "app");
    files["compose.yaml"] = withImage("2");
    assert.match(
      await succeeds("stack", "diff", "app"),
      /Image nginx:1 → nginx:2\n +tasks: 3 replaced.*\n +meanwhile: 2 tasks more, reserving 1 CPU, 200MiB\n/,
    );
  });

  it("runs a job again only when it has changed", async () => {
    const job = "services: { job: { image: 'j:1', deploy: { mode: replicated-job } } }";
    files["compose.yaml"] = job;
    const deploy = ["stack", "deploy", "--resolve-image", "never", "app"];
    await succeeds(...deploy);
    const tasks = await succeeds("stack", "ps", "-q", "app");
    assert.equal(await succeeds("stack", "diff", "app"), "Nothing would change.\n");
    assert.match(await succeeds(...deploy), /Job app_job has not changed, and does not run again/);
    assert.equal(await succeeds("stack", "ps", "-q", "app"), tasks);
    files["compose.yaml"] = job.replace("j:1", "j:2");
    assert.match(await succeeds(...deploy), /Updating service app_job/);
    assert.notEqual(await succeeds("stack", "ps", "-q", "app"), tasks);
  });

  it("says what a release waits for", async () => {
    const withImage = (tag: string): string => `services:
  web:
    image: "nginx:${tag}"
    deploy:
      replicas: 2
      update_config: { monitor: 1ms }
      labels: { skep.update.steps: "50%, wait" }
`;
    const deploy = ["stack", "deploy", "--resolve-image", "never", "app"];
    files["compose.yaml"] = withImage("1");
    assert.match(await succeeds(...deploy), /\nThe service runs\.\n$/);
    files["compose.yaml"] = withImage("2");
    const next = "continue it with 'swarm service update --continue app_web'";
    assert.match(
      await succeeds(...deploy),
      new RegExp(`\\napp_web: update waits at step 2 of 2: ${next}\\nThe service runs\\.\\n$`),
    );
  });

  it("prints a warning once, although the plan and the deployment both have it", async () => {
    const image = `${OWN_ADDRESS}:${await reservePort()}/pg:1`;
    files["compose.yaml"] = `services: { db: { image: "${image}" } }`;
    const { err } = await swarm("apply", "-y", "-d", "app");
    assert.equal(err.match(/registry could not be queried/g)?.length, 1);
  });

  it("applies only the confirmed plan", async () => {
    const apply = ["apply", "-f", "compose.yaml", "--resolve-image", "never", "-d", "app"];
    const unasked = await swarm(...apply);
    assert.equal(unasked.status, 1);
    assert.match(unasked.err, /must be confirmed.*--yes, or --planned [0-9a-f]{12} /);
    assert.match((await answering("no", ...apply)).out, /\+ service app_db\n/);
    assert.equal(await succeeds("service", "ls", "-q"), "");
    assert.match((await answering("y", ...apply)).out, /Creating service app_web\n/);
    assert.equal(await succeeds(...apply), "Nothing has to change in stack app.\n");
    const again = await succeeds(...apply.filter((word) => word !== "-d"));
    assert.match(again, /^Nothing has to change.*All 2 services run\.\n$/s);

    files["compose.yaml"] = APP.replace("nginx:1", "nginx:2");
    const [, id = ""] = /--planned (\w+)/.exec(await succeeds("stack", "diff", "app")) ?? [];
    await succeeds("service", "update", "-d", "--label-add", "a=b", "app_web");
    const late = await swarm("stack", "deploy", "--planned", id, "app");
    assert.equal(late.status, 1);
    assert.match(late.err, new RegExp(`have changed since plan ${id} was made`));
    const [, now = ""] = /--planned (\w+)/.exec(await succeeds("stack", "diff", "app")) ?? [];
    assert.match(await succeeds(...apply, "--planned", now), /Updating service app_web/);
  });

  it("removes a whole stack, and prunes services missing from the files on request", async () => {
    await succeeds("stack", "deploy", "--resolve-image", "never", "-d", "app");
    files["compose.yaml"] = "services: { db: { image: 'pg:1' } }";
    const kept = await succeeds("stack", "deploy", "--plan", "app");
    assert.match(kept, /service app_web .*--prune/);
    const pruned = await succeeds(
      "stack",
      "deploy",
      "--prune",
      "--resolve-image",
      "never",
      "-d",
      "app",
    );
    assert.match(pruned, /Removing service app_web\n/);
    await succeeds("stack", "rm", "app");
    assert.equal(await succeeds("stack", "ls", "-q"), "");
    const gone = await swarm("stack", "rm", "app");
    assert.deepEqual(
      [gone.status, gone.err],
      [1, 'swarm: no such stack: app. "swarm stack ls" lists them\n'],
    );
  });

  it("says on standard error that the volumes of a removed stack stay", async () => {
    const removed = async (volumes: string): Promise<Run> => {
      files["compose.yaml"] =
        `services: { db: { image: x, volumes: [${volumes}] } }\nvolumes: { v: }`;
      await succeeds("stack", "deploy", "--resolve-image", "never", "-d", "app");
      return swarm("stack", "rm", "app");
    };
    const { out, err } = await removed('"v:/v"');
    assert.match(out, /^(?:Removing .*\n)+$/);
    assertMentions(err, "stack app", "swarm volume ls");
    assert.equal((await removed("")).err, "");
  });

  it("sends nothing when a file is invalid, and locates each error", async () => {
    files["compose.yaml"] = "services:\n  web:\n    imge: nginx\n";
    const run = await swarm("stack", "deploy", "app");
    assert.equal(run.status, 1);
    problemsWith(
      { field: "services.web.image" },
      {
        reason: "unknown-field",
        field: "services.web.imge",
        mentions: ["compose.yaml:3:5: ", "image?"],
      },
    )(run.error);
    assert.equal(await succeeds("service", "ls", "-q"), "");
    const none = await swarm("stack", "deploy", "-c", "none.yml", "app");
    assert.match(none.err, /cannot read none\.yml/);
  });

  it("distinguishes an unreadable file from a missing one", async () => {
    await mkdir(join(directory, "compose.yaml"));
    const command = [SWARM, "stack", "config", "app"];
    const { status, stderr } = spawnSync(process.execPath, command, { cwd: directory });
    assert.equal(status, 1);
    assert.match(stderr.toString(), /cannot read compose\.yaml: EISDIR/);
  });

  it("prints the resolved configuration", async () => {
    files["compose.yaml"] = `${APP}networks: { host: { external: true } }`;
    type Named = readonly { readonly Name: string }[];
    const config = JSON.parse(await succeeds("stack", "config", "app")) as {
      readonly Services: Named;
      readonly Networks: Named;
    };
    const names = (objects: Named): readonly string[] => objects.map(({ Name }) => Name);
    assert.deepEqual(names(config.Services), ["app_web", "app_db"]);
    assert.deepEqual(names(config.Networks), ["app_default"]);
  });

  it("prints the names that a deployment would use, with a placeholder for an unnamed stack", async () => {
    assert.match(await succeeds("stack", "config"), /"stack_web"/);
    files["compose.yaml"] = `name: shop\n${APP}`;
    assert.match(await succeeds("stack", "config"), /"shop_web"/);
    assert.match(await succeeds("stack", "config", "app"), /"app_web"/);
  });

  it("warns of an override file that it does not read", async () => {
    files["compose.override.yml"] = "services: { web: { image: 'nginx:dev' } }";
    const alone = await swarm("stack", "config");
    assert.match(alone.err, /^compose\.override\.yml is not read/);
    assert.doesNotMatch(alone.out, /nginx:dev/);
    const both = await swarm("stack", "config", "-c", "compose.yaml", "-c", "compose.override.yml");
    assert.equal(both.err, "");
    assert.match(both.out, /nginx:dev/);
  });
});
