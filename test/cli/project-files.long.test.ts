import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { PROJECT_FOLDER } from "../../cli/stack/project-folder.ts";
import { send } from "../../client/api.ts";
import { loadStack } from "../../compose/load.ts";
import { storedComposeText, parseStoredCompose } from "../../compose/stored-compose.ts";
import { systemClock } from "../../lib/clock.ts";
import { make, type Fields } from "../../proto/codec.ts";
import type { EngineDescription } from "../../proto/generated.ts";
import { eventually } from "../fakes/eventually.ts";
import { asking } from "./questions.ts";
import { openProjectRig, type ProjectRig } from "./project-rig.ts";
import { writableIn } from "../../contract/views/changed-files.ts";
import { deployStack } from "../../client/stack/deploy.ts";

const FORMAT_3 = new URL("../golden/stack-files-3/shop.json", import.meta.url);

const WEB = '  web: { image: "web:1", volumes: ["./site.conf:/site.conf", "./html:/html:ro"] }\n';
const db = (more = "", path = "./store.json") =>
  `  db: { image: "db:1", volumes: ["${path}:/db"], ${more} }\n`;

const DECLARED = "deploy: { labels: { skep.data: /db } }";

describe("the files of a project", function () {
  this.timeout(60_000);
  let rig: ProjectRig;

  beforeEach(async () => {
    rig = await openProjectRig();
    for (const name of ["site.conf", "html/index.html", "store.json"])
      rig.write(`shop/${name}`, "one");
  });
  afterEach(() => rig.close());

  it("says what a read-only directory is sent without", async () => {
    fs.symlinkSync("/nowhere", join(rig.root, "shop/html/link"));
    assert.match(await rig.up(WEB), /\.\/html is sent without "link"/);
  });

  /** The stack as release 0.5.0 read it, which knew nothing of directories. */
  function loadAsBefore(text: string, stack = "shop") {
    const { kindOf, filesIn } = PROJECT_FOLDER;
    return loadStack([{ path: join(rig.root, rig.file), bytes: Buffer.from(text) }], {
      stack,
      profiles: [],
      directory: join(rig.root, "shop"),
      variables: {},
      readFile: (path) => (fs.existsSync(path) ? fs.readFileSync(path) : undefined),
      project: { kindOf, filesIn },
    });
  }
  async function deployAsBefore(services: string): Promise<void> {
    const { signal } = new AbortController();
    const work = { api: rig.admin, clock: systemClock, signal, onWarning() {}, onStep() {} };
    await deployStack(work, loadAsBefore(`services:\n${services}`), { resolveImage: "never" });
  }
  async function edit(services: string): Promise<void> {
    const name = "shop";
    const { Revision: Base, Files } = await send(rig.admin, "GET /skep/v1/stacks/:name/files", {
      name,
    });
    const { Path } = Files[0]!;
    const Data = btoa(`services:\n${services}`);
    const body = { Base, Revert: true, Files: [{ Path, Data }], ComposeFiles: [Path] };
    await send(rig.admin, "POST /skep/v1/stacks/:name", {
      name,
      body: { ...body, ResolveImage: "never" },
    });
  }
  async function describeWorker(engine: Fields<EngineDescription>): Promise<void> {
    await rig.cluster.store.update((tx) => {
      const node = tx.view.node.get("w".repeat(25))!;
      const description = { ...node.description!, engine: make("EngineDescription", engine) };
      tx.update("node", { ...node, description });
    });
  }
  /** Lets a node have the volume of `./store.json`, and returns its name. */
  async function fillDatabase(): Promise<string> {
    const volume = /is the volume (\S+)/.exec(await rig.up(db(DECLARED), "--plan"))![1]!;
    await rig.fill(volume);
    return volume;
  }

  it("are still read and kept in format 3 as release 0.5.0 did", () => {
    const kept = parseStoredCompose(fs.readFileSync(FORMAT_3, "utf8"))!;
    rig.write("shop/key.pem", "private", 0o600);
    const stack = loadAsBefore(atob(kept.Files[0]!.Data), "golden");
    const text = storedComposeText(stack, kept.Versions!).replaceAll(
      join(rig.root, "shop"),
      "/srv/shop",
    );
    assert.deepEqual(JSON.parse(text.replaceAll(/"([UG]ID)":\d+/g, '"$1":0')), kept);
    const { Secrets } = stack.services[0]!.TaskTemplate.ContainerSpec!;
    assert.deepEqual(
      Secrets!.map(({ File }) => File!.Mode),
      [0o444, 0o400],
    );
  });

  it("stay plain copies in a deployed service until one changes, or is declared to be data", async () => {
    await deployAsBefore(WEB + db());
    const before = await rig.specs();
    await edit(WEB + db());
    assert.match(await rig.up(WEB + db()), /shop_db has plain read-only copies/);
    await edit(WEB + db());
    assert.deepEqual(await rig.specs(), before);
    const declared = db(DECLARED);
    await assert.rejects(edit(WEB + declared), /changes what \S+\/store.json becomes/);
    rig.write("shop/site.conf", "two");
    await rig.up(WEB + db());
    assert.equal(await rig.labels("skep.writable-secrets"), 'shop_web=["/site.conf"]');
    assert.equal(await rig.mounts(), "shop_web");
    assert.match(await rig.up(WEB + declared, "--plan"), /store.json is copied into the volume/);
  });

  it("stay plain copies where a Docker Engine is too old for a file of a volume", async () => {
    await describeWorker({ engineVersion: "20.10.24" });
    rig.write("shop/data/rows", "one");
    const services = `${WEB}${db("", "./data/rows")}  all: { image: "a:1", volumes: ["./data:/data"] }\n`;
    await rig.fill("shop_dir.data");
    assert.match(
      await rig.up(services, "--data keep"),
      /shop_db has plain .* has Docker Engine 20\.10\.24/,
    );
    assert.equal(await rig.mounts(), "shop_all:shop_dir.data shop_web");
    assert.equal(await rig.labels("skep.writable-secrets"), 'shop_web=["/site.conf"]');
  });

  for (const release of ["this release", "0.5.0"])
    it(`replace no task of ${release} from a checkout with another owner and umask`, async () => {
      const tasks = async () =>
        (await rig.specs()).map(({ TaskTemplate, Labels }) => [TaskTemplate, Labels]);
      await (release === "0.5.0" ? deployAsBefore(WEB) : rig.up(WEB));
      const before = await tasks();
      for (const name of ["site.conf", "html/index.html"]) rig.write(`ci/shop/${name}`, "one");
      rig.file = "ci/shop/compose.yaml";
      for (const umask of [0o002, 0o077]) {
        for (const [name, mode] of [
          ["site.conf", 0o666],
          ["html/index.html", 0o666],
          ["html", 0o777],
        ] as const) {
          const path = join(rig.root, "ci/shop", name);
          fs.chmodSync(path, mode & ~umask);
          if (process.getuid?.() === 0) fs.chownSync(path, 501, 20);
        }
        assert.doesNotMatch(await rig.up(WEB), /Updating/);
        assert.deepEqual(await tasks(), before);
      }
      await edit(WEB);
      assert.deepEqual(await tasks(), before);
      assert.match(await rig.up(WEB), /keep the owners .* --force-recreate web/);
      const modes = async () =>
        (await rig.specs())[0]!.TaskTemplate.ContainerSpec!.Secrets!.map(
          ({ File }) => File!.Mode! & 0o177,
        );
      await rig.up(WEB, "--force-recreate");
      assert.deepEqual(await modes(), [0, 0]);
      fs.chmodSync(join(rig.root, "ci/shop/site.conf"), 0o755);
      await rig.up(WEB);
      assert.ok((await modes()).includes(0o155));
    });

  it("are volumes from the start only if they are declared to be data, or too large to send", async () => {
    rig.write("shop/store.json", "");
    assert.doesNotMatch(await rig.up(db(), "--plan"), /is the volume/);
    rig.write("shop/store.json", "x".repeat(500 << 10));
    assert.match(await rig.up(db(), "--plan"), /store.json is the volume/);
  });

  it("stay volumes once they are, as release 0.6.0 made them by their names", async () => {
    const volume = await fillDatabase();
    await rig.up(db(DECLARED), `--data ${volume}=keep`);
    const before = await rig.specs();
    assert.doesNotMatch(await rig.up(db()), /Updating|sent along/);
    await edit(db());
    assert.deepEqual(await rig.specs(), before);
    await rig.swarm(`compose -f ${join(rig.root, rig.file)} down`);
    await rig.up(db(), `--data ${volume}=keep`);
    assert.equal(await rig.mounts(), `shop_db:${volume}:file`);
    await rig.up(db(), `--data ${volume}=leave`);
    assert.equal(await rig.labels("skep.writable-secrets"), 'shop_db=["/db"]');
  });

  it("are guarded if they are volumes", async () => {
    const volume = await fillDatabase();
    await rig.up(db(), `--data ${volume}=keep`);
    rig.write("shop/other.json", "one");
    const renamed = db("", "./other.json");
    for (const changed of [renamed, db().replace(":/db", ":/db:ro")])
      await rig.up(changed, "", asking({ kind: "data", service: "shop_db", source: volume }));
    await rig.up(renamed, "--data keep");
    await rig.up(renamed);
    assert.equal(await rig.mounts(), `shop_db:${volume}:file`);
  });

  describe("that a task has changed", () => {
    let volume: string;
    const volumeNow = async () => writableIn((await rig.specs())[0]!)[0]?.volume;
    const refusal = () => asking({ kind: "data", service: "shop_web", source: volume });
    beforeEach(async () => {
      await rig.up(WEB);
      volume = (await volumeNow())!;
      await rig.fill(volume, "shop_web");
    });

    it("are neither replaced nor hide an edit without an answer", async () => {
      assert.doesNotMatch(await rig.up(WEB, "--data leave"), /Updating/);
      rig.write("shop/site.conf", "two");
      await rig.up(WEB, "", refusal());
      await rig.announces(WEB, "--data keep", `data keep shop_web ${volume}`);
      await rig.up(WEB);
      assert.equal(await volumeNow(), volume);
    });

    it("are replaced for good once they are left behind", async () => {
      await rig.announces(WEB, `--data ${volume}=leave`, `data leave-behind shop_web ${volume}`);
      const next = await volumeNow();
      assert.notEqual(next, volume);
      assert.doesNotMatch(await rig.up(WEB), /Updating/);
      await edit(WEB.replace("web:1", "web:2"));
      assert.equal(await volumeNow(), next);
      await rig.swarm(`compose -f ${join(rig.root, rig.file)} down`);
      await rig.up(WEB);
      assert.equal(await volumeNow(), next);
    });

    it("are not left by a stack's rollback without an answer, and are named by a service's", async () => {
      const runs = () =>
        eventually("the release runs", async () =>
          /^running[^\n]*\n$/i.test(
            await rig.swarm(
              "service ps --filter desired-state=running --format {{.CurrentState}} shop_web",
            ),
          ),
        );
      await runs();
      await rig.up(WEB, `--data ${volume}=leave`);
      const next = (await volumeNow())!;
      await rig.fill(next, "shop_web");
      assert.ok((await rig.swarm("stack rollback -d --force shop", 1)).includes(next));
      assert.equal(await volumeNow(), next);
      assert.ok((await rig.swarm("service rollback -d shop_web")).includes(next));
    });

    it("follow the file within the project, and outlast down", async () => {
      rig.write("shop/etc/site.conf", "one");
      const moved = WEB.replace("./site.conf", "./etc/site.conf");
      await rig.up(moved);
      const said = await rig.swarm(`compose -f ${join(rig.root, rig.file)} down -v -y`);
      assert.ok(said.includes(`swarm volume rm ${volume}`), said);
      await rig.announces(moved, "", `data keep shop_web ${volume}`);
      assert.equal(await volumeNow(), volume);
    });

    it("are not hidden by a read-only mount without an answer", async () => {
      const readOnly = WEB.replace(":/site.conf", ":/site.conf:ro");
      await rig.up(readOnly, "--data keep", refusal());
      await rig.announces(readOnly, "--data leave", `data leave-behind shop_web ${volume}`);
    });
  });

  it("are named by the doctor, and by a deployment of an edit, if a node has made no volume of a changed one", async () => {
    const { store } = rig.cluster;
    await rig.up(WEB);
    await eventually("the task runs", async () =>
      /running/i.test(await rig.swarm("service ps --format {{.CurrentState}} shop_web")),
    );
    await store.update((tx) => {
      const [task] = tx.view.task.by("service", tx.view.service.resolve("shop_web").id);
      const container = make("ContainerStatus", { changedFiles: ["/site.conf"] });
      tx.update("task", { ...task!, status: { ...task!.status!, container } });
    });
    const { Findings } = await send(rig.admin, "GET /skep/v1/health");
    assert.match(
      Findings.find(({ Code }) => Code === "file-changed")!.Cause,
      /shop_web.*\/site.conf/,
    );
    assert.doesNotMatch(await rig.up(WEB), /writable-files/);
    rig.write("shop/site.conf", "two");
    assert.match(await rig.up(WEB), /shop_web.*\/site.conf.*writable-files/);
  });

  it("are a finding for as long as a node has set a written copy aside", async () => {
    const { store } = rig.cluster;
    await rig.up(WEB);
    await eventually("the task runs", async () =>
      /running/i.test(await rig.swarm("service ps --format {{.CurrentState}} shop_web")),
    );
    const evidenceWith = async (...setAsideFiles: string[]) => {
      await store.update((tx) => {
        const [task] = tx.view.task.by("service", tx.view.service.resolve("shop_web").id);
        const container = make("ContainerStatus", { setAsideFiles });
        tx.update("task", { ...task!, status: { ...task!.status!, container } });
      });
      const { Findings } = await send(rig.admin, "GET /skep/v1/health");
      return Findings.flatMap(({ Code, Evidence }) => (Code === "file-set-aside" ? Evidence : []));
    };
    assert.match((await evidenceWith("shop_site.a.b.left-7")).join(), /shop_site.a.b.left-7 on /);
    assert.deepEqual(await evidenceWith(), []);
  });

  it("cannot be named in a label that would have no effect", async () => {
    const create = (field: string, value: string) =>
      rig.swarm(`service create -d --no-resolve-image --label '${field}=${value}' a`, {
        reason: "no-effect",
        field,
        mentions: ["/a"],
      });
    await create("skep.writable-secrets", '["/a"]');
    await create("skep.read-only-directories", '[{"Name":"/a","UID":"0","GID":"0","Mode":493}]');
  });
});
