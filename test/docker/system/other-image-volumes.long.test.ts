import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { splitWords } from "../../../lib/words.ts";
import { assertMentions } from "../../assert-error.ts";
import { SystemCluster, until } from "../../system/cluster.ts";
import { run, SWARM } from "../../system/swarm-process.ts";
import { makeBusyboxTar } from "../busybox-image.ts";
import { useEngine } from "../engine.ts";

/** By tag, the path that the image declares. */
const DECLARED = { 17: "/db/data", 18: "/db" };
const REFUSAL = "declares no volume at /db/data";

describe("an update to an image that declares another volume", function () {
  this.timeout(180_000);
  const engine = useEngine();
  const cluster = new SystemCluster();

  function attempt(line: string): ReturnType<typeof run> {
    const env = { ...process.env, SWARM_HOST: `unix://${cluster.node("m1").socket}` };
    return run(process.execPath, [SWARM, ...splitWords(line)], env);
  }

  async function swarm(line: string): Promise<string> {
    const { code, out, err } = await attempt(line);
    assert.equal(code, 0, `${line}\n${out}${err}`);
    return out.trim();
  }

  async function assertRefused(
    line: string,
    advice = "--mount-add type=volume,target=/db/data",
  ): Promise<void> {
    const { code, out, err } = await attempt(line);
    assert.notEqual(code, 0, `${line}\n${out}${err}`);
    assertMentions(out + err, REFUSAL, advice);
  }

  const containers = async (): Promise<readonly string[]> =>
    (await engine().docker.listContainers()).map(({ Id }) => Id).toSorted();
  const write = (name: string): Promise<string> =>
    swarm(`service exec ${name} sh -c 'echo row >/db/data/rows'`);
  const rowsOf = (name: string): Promise<string> =>
    swarm(`service exec ${name} sh -c 'touch /db/new; cat /db/data/rows || true'`);

  async function create(name: string): Promise<void> {
    await swarm(
      `service create --name ${name} --no-resolve-image --stop-grace-period 0s --update-monitor 1ms --rollback-monitor 1ms db:17 sleep 900`,
    );
    await write(name);
  }

  /** Writes the project's file, and returns the command that deploys it. */
  function up(tag: number, volumes = ""): string {
    const file = join(engine().dir, "shop/compose.yaml");
    const text = `services:
  db: { image: "db:${tag}", command: sleep 900, stop_grace_period: 0s, networks: [bridge], restart: always, volumes: [${volumes}],
    deploy: { update_config: { monitor: 1ms } } }
networks: { bridge: { external: true } }
`;
    fs.writeFileSync(file, text);
    return `up --resolve-image never -f ${file}`;
  }

  before(async () => {
    const { docker, dir, host } = engine();
    for (const name of ["image", "shop"]) fs.mkdirSync(join(dir, name));
    const tar = await makeBusyboxTar(join(dir, "image"));
    for (const [tag, path] of Object.entries(DECLARED)) {
      const stream = await docker.importImage(tar, { repo: "db", tag, changes: `VOLUME ${path}` });
      await new Promise((resolve) => docker.modem.followProgress(stream, resolve));
    }
    const flags = ["--runtime", "docker", "--docker-host", host, "--prefer-local-images"];
    const node = cluster.place("m1", flags);
    node.start();
    await cluster.answering(node);
    await cluster.init(node);
  });
  after(() => cluster.remove());

  it("fails while the old task runs on, and goes on with the mount that its error names", async () => {
    await create("kept");
    const before = await containers();
    await assertRefused("service update --no-resolve-image --image db:18 kept");
    assert.deepEqual(await containers(), before);
    await swarm("service update kept --mount-add type=volume,target=/db/data");
    assert.notDeepEqual(await containers(), before);
    assert.equal(await rowsOf("kept"), "row");
    await assertRefused("service update kept --mount-rm /db/data");
  });

  it("starts empty with the label, which can be removed again", async () => {
    await create("left");
    await assertRefused("service update --no-resolve-image --image db:18 left");
    await swarm("service update --label-add skep.volume=start-empty left");
    await swarm("service update --label-rm skep.volume left");
    await swarm("service restart left");
    assert.equal(await rowsOf("left"), "");
  });

  it("can be rolled back after the new image has written to its own volume", async () => {
    await create("back");
    await swarm(
      "service update --no-resolve-image --image db:18 --label-add skep.volume=start-empty back",
    );
    assert.equal(await rowsOf("back"), "");
    await swarm("service rollback back");
    assert.equal(await rowsOf("back"), "row");
  });

  for (const type of ["volume", "bind"])
    it(`fails if a new volume would hide files in a ${type} mount, and goes on as its error says`, async () => {
      const name = `inner-${type}`;
      const source = type === "bind" ? fs.mkdtempSync(join(engine().dir, "bind-")) : name;
      const create = (tag: number): string =>
        `service create --name ${name} --no-resolve-image --stop-grace-period 0s --update-monitor 1ms --mount type=${type},source=${source},target=/db db:${tag} sleep 900`;
      await swarm(create(18));
      await swarm(`service exec ${name} sh -c 'mkdir /db/data'`);
      await write(name);
      const before = await containers();
      const { code, out, err } = await attempt(
        `service update --no-resolve-image --image db:17 ${name}`,
      );
      assert.notEqual(code, 0);
      assert.deepEqual(await containers(), before);
      const [, keep] =
        /would hide .*? swarm (service update \S+ --mount-add \S+)\./.exec(out + err) ??
        assert.fail(out + err);
      await swarm(keep!);
      assert.equal(await rowsOf(name), "row");
      await swarm(`service rm ${name}`);
      await swarm(create(17).replace("create", "create -d"));
      await until("its task is rejected", async () => {
        const tasks = await swarm(`service ps --no-trunc ${name}`);
        return tasks.includes("would hide") || undefined;
      });
      await swarm(`service rm ${name}`);
    });

  for (const type of ["volume", "bind"])
    it(`accepts a volume that has covered files of a ${type} mount from the start`, async () => {
      const source = type === "bind" ? fs.mkdtempSync(join(engine().dir, "bind-")) : "code";
      const [filler, covers] = [`filler-${type}`, `covers-${type}`];
      const flags = `--no-resolve-image --stop-grace-period 0s --update-monitor 1ms --mount type=${type},source=${source},target=/db`;
      await swarm(
        `service create --name ${filler} ${flags} db:18 sh -c 'mkdir /db/data; echo row >/db/data/rows; sleep 900'`,
      );
      await swarm(`service create --name ${covers} ${flags} db:17 sleep 900`);
      await engine().docker.getImage("db:17").tag({ repo: "db", tag: "17.1" });
      await swarm(`service update --no-resolve-image --image db:17.1 ${covers}`);
      for (const count of [0, 2, 1]) await swarm(`service scale ${covers}=${count}`);
      assert.equal(await rowsOf(covers), "");
      assert.equal(await swarm(`run ${covers} -- sh -c 'ls /db/data'`), "");
      await swarm(`service rm ${covers} ${filler}`);
    });

  it("accepts a first task after a run has filled its volume", async () => {
    const file = join(engine().dir, "shop/ran.yaml");
    fs.writeFileSync(
      file,
      `name: ran
services:
  db: { image: "db:17", command: sleep 900, stop_grace_period: 0s, networks: [bridge], volumes: ["code:/db"] }
networks: { bridge: { external: true } }
volumes: { code: {} }
`,
    );
    await swarm(`compose -f ${file} run --rm -T db sh -c 'echo row >/db/rows'`);
    const { Mountpoint } = await engine().docker.getVolume("ran_code").inspect();
    fs.writeFileSync(join(Mountpoint, "data/of-the-image"), "");
    await swarm(`up --resolve-image never -f ${file}`);
    await swarm(`compose -f ${file} run --rm -T db sh -c true`);
    await swarm("stack rm ran");
  });

  for (const type of ["volume", "bind"])
    it(`refuses a run whose image would hide the replica's files in a ${type} mount, until the file has the mount that its error names`, async () => {
      const source = type === "bind" ? fs.mkdtempSync(join(engine().dir, "bind-")) : "rows";
      const file = join(engine().dir, "shop/hides.yaml");
      const compose = (tag: number, line: string, mount = ""): string => {
        fs.writeFileSync(
          file,
          `name: hides-${type}
services:
  db: { image: "db:${tag}", command: sleep 900, stop_grace_period: 0s, networks: [bridge], volumes: ["${source}:/db", ${mount}] }
networks: { bridge: { external: true } }
volumes: { rows: {} }
`,
        );
        return `compose -f ${file} ${line}`;
      };
      await swarm(compose(18, "up -d --resolve-image never"));
      await swarm(`service exec hides-${type}_db sh -c 'mkdir /db/data; echo row >/db/data/rows'`);
      const read = "run --rm -T db sh -c 'cat /db/data/rows'";
      const { code, err } = await attempt(compose(17, read));
      assert.notEqual(code, 0);
      const [entry = ""] =
        (type === "bind" ? /\S+:\/db\/data/ : /\{ type: volume.*? \} \}/).exec(err) ??
        assert.fail(err);
      assert.equal(await swarm(compose(17, read, entry.replace("SOURCE", "rows"))), "row");
      await swarm(`stack rm hides-${type}`);
    });

  it("fails in a project, also after it was taken down", async () => {
    await swarm(up(17));
    await write("shop_db");
    await assertRefused(up(18), "add /db/data to the service's volumes");
    assert.equal(await rowsOf("shop_db"), "row");
    await swarm("stack rm shop");
    // A new service has no update that could pause, so the command would go on waiting.
    await swarm(`${up(18)} --no-wait`);
    await until("its task is rejected", async () => {
      const tasks = await swarm("service ps --no-trunc shop_db");
      return tasks.includes(REFUSAL) || undefined;
    });
    await swarm(up(17));
    assert.equal(await rowsOf("shop_db"), "row");
  });

  it("goes on in a project with the commands that the deployment prints", async () => {
    const { err } = await attempt(up(18, "/db/data"));
    const [, save, restore, leave] =
      /swarm (backup volume save .*?) data\.tar, then swarm (backup volume restore .*?) data\.tar.* add (--data \S+=leave)/s.exec(
        err,
      ) ?? assert.fail(err);
    for (const copy of [save, restore]) await swarm(`${copy} ${join(engine().dir, "data.tar")}`);
    await swarm(`${up(18, "/db/data")} ${leave}`);
    assert.equal(await rowsOf("shop_db"), "row");
  });
});
