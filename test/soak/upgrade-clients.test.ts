import assert from "node:assert/strict";
import fs from "node:fs";
import { until } from "../system/cluster.ts";
import { useMixedSwarm, type Client } from "./mixed-swarm.ts";

const IDLE = "--runtime process -- sleep 100000";

/** What 0.4.0 cannot store, each with the label that shows it, and its name in a newer manager's refusal. */
const NEW_SETTINGS = [
  ["--replicas 2 --min-available 1", "skep.min-available", "minAvailable"],
  ["--ready http:1/ --ready-header Host:a", "skep.ready.headers", "headers"],
  ["--label skep.volume=shared", "skep.volume", "sharedDirectories"],
] as const;

describe("the commands of 0.4.0 and of this version, with the other's swarmd", function () {
  this.timeout(900_000);
  const mixed = useMixedSwarm("0.4.0", ["m1", "m2", "m3", "w1"]);
  const { cluster } = mixed;
  let stacks = 0;

  const swarm = (client: Client, line: string, ...more: readonly string[]): Promise<string> =>
    mixed.swarm(client, "m1", line, ...more);
  const releasesOf = (stack: string): Promise<string> =>
    swarm(
      "new",
      `service inspect ${stack}_db ${stack}_migrate ${stack}_app --format {{.Spec.TaskTemplate.ContainerSpec.Env}}`,
    );

  async function refusal(line: string): Promise<string> {
    const { code, err } = await mixed.attempt("new", "m1", line);
    assert.equal(code, 1, line);
    return err;
  }

  /** The command that deploys a database, a migration and an application. The migration fails while the file `broken` exists. */
  function deployment(stack: string, release: number): string {
    const service = (command: string, depends_on: object, more: object = {}): object => ({
      image: "process",
      command,
      depends_on,
      networks: ["host"],
      environment: { RELEASE: release },
      deploy: { labels: { "skep.runtime": "process" }, ...more },
    });
    const job = { mode: "replicated-job", restart_policy: { condition: "none" } };
    const services = {
      db: service("sleep 100000", []),
      migrate: service(`test ! -e ${mixed.file("broken")}`, ["db"], job),
      app: service("sleep 100000", { migrate: { condition: "service_completed_successfully" } }),
    };
    const file = mixed.file("compose.yaml");
    fs.writeFileSync(file, JSON.stringify({ services, networks: { host: { external: true } } }));
    return `stack deploy -c ${file} ${stack}`;
  }

  function itWorksOrRefuses(refused: "label" | "field"): void {
    it("refuses new settings", async () => {
      for (const [flags, label, field] of NEW_SETTINGS) {
        const err = await refusal(`service create -d ${flags} ${IDLE}`);
        assert.ok(err.includes(refused === "label" ? label : `${field} cannot be stored yet`), err);
      }
    });

    it("drains with --force", async () => {
      await swarm("new", `service create -q --name web --replicas 4 ${IDLE}`);
      await swarm("new", "node drain --force --wait --deadline 2m w1");
      await cluster.running("web", 4);
      await swarm("new", "node activate w1");
      await swarm("new", "service rm web");
    });

    it("retries a stack's failed job, and refuses its rollback before anything has changed", async () => {
      const stack = `shop${++stacks}`;
      await swarm("new", `${deployment(stack, 1)} --detach=false`);
      fs.writeFileSync(mixed.file("broken"), "");
      await swarm("new", `${deployment(stack, 2)} --detach`);
      await until("the job has failed", async () =>
        (await cluster.tasks(`${stack}_migrate`)).some(({ Status }) => Status.State === "failed"),
      );
      fs.rmSync(mixed.file("broken"));
      await swarm("new", `${deployment(stack, 2)} --detach=false`);
      assert.equal(await swarm("new", `service exec ${stack}_app printenv RELEASE`), "2\n");
      assert.match(await refusal(`stack rollback ${stack}`), /a manager is older than 0.5.0/);
      assert.equal(await releasesOf(stack), "[RELEASE=2]\n".repeat(3));
      await swarm("new", `stack rm ${stack}`);
    });
  }

  describe("the new command, with 0.4.0", () => itWorksOrRefuses("label"));

  describe("the new command, with a new manager and an old leader", () => {
    before(async () => {
      await mixed.upgrade("m1");
      await mixed.upgrade("m3");
      await mixed.lead("m2");
    });
    itWorksOrRefuses("field");
  });

  describe("the new command, with a new leader and an old manager", () => {
    before(() => mixed.lead("m1"));
    itWorksOrRefuses("field");

    it("places tasks by the bind sources of new nodes, and assumes that old nodes have them", async () => {
      fs.mkdirSync(`${mixed.directoryOf("m3")}/files`);
      const mount = `--mount type=bind,source=${mixed.nodeDirectory}/files,target=/mnt,readonly`;
      await swarm(
        "new",
        `service create -d --name files --replicas 4 --restart-condition none ${mount} ${IDLE}`,
      );
      const placed = await until("the tasks have nodes", async () => {
        const names = (await swarm("new", "service ps files --format {{.Node}}"))
          .trim()
          .split(/\s+/);
        return names.length === 4 ? names : undefined;
      });
      assert.deepEqual(new Set(placed), new Set(["m2", "m3", "w1"]));
      await swarm("new", "service rm files");
    });
  });

  describe("with new managers", () => {
    before(() => mixed.upgrade("m2"));

    it("an old worker gets no task whose probe has headers", async () => {
      const flags = "--constraint node.hostname==w1 --ready http:1/ --ready-header Host:a";
      await swarm("new", `service create -d --name probed ${flags} ${IDLE}`);
      await until("the task is refused", async () =>
        /swarmd too old/.test((await cluster.tasks("probed"))[0]?.Status.Err ?? ""),
      );
      await swarm("new", "service rm probed");
    });

    it("the old command keeps settings that it does not know", async () => {
      for (const [flags, label, name] of NEW_SETTINGS) {
        await swarm("new", `service create -d --name ${name} ${flags} ${IDLE}`);
        await swarm("old", `service update -d --env-add A=1 ${name}`);
        assert.ok((await swarm("old", `service inspect ${name}`)).includes(`"${label}"`), label);
      }
    });

    it("the old command is held to a service's minimum", async () => {
      const { code, err } = await mixed.attempt("old", "m1", "service scale -d minAvailable=1");
      assert.match(err, /skep\.min-available/);
      assert.equal(code, 1);
    });

    it("the old command deploys over the new one, which then does not roll back blindly", async () => {
      await swarm("new", `${deployment("both", 1)} --detach=false`);
      await swarm("new", `${deployment("both", 2)} --detach=false`);
      await swarm("old", `${deployment("both", 3)} --detach=false`);
      assert.match(await refusal("stack rollback both"), /changed after the last recorded/);
      assert.equal(await releasesOf("both"), "[RELEASE=3]\n".repeat(3));
      await swarm("old", "stack rm both");
      assert.equal(await swarm("old", "config ls -q"), "");
    });
  });
});
