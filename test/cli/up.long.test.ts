import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { send } from "../../client/api.ts";
import { openTeamCluster, type TeamCluster } from "../api/team-cluster.ts";
import { assertMentions } from "../assert-error.ts";
import { runSwarm } from "./harness.ts";
import { contextPaths } from "../../cli/data/node-build.ts";
import { createdPaths } from "../../contract/api/labels.ts";
import { isWanted, stateOf } from "../../model/task-state.ts";
import { make } from "../../proto/codec.ts";
import { TaskState } from "../../proto/generated.ts";
import { blockWith } from "../docs/blocks.ts";
import { assertHasExcerpt } from "../docs/example.ts";
import { eventually } from "../fakes/eventually.ts";
import { IMAGE_PATH_LABEL } from "../../contract/image-volume.ts";

const GOLDEN = new URL("../golden/stack-files-4/shop.json", import.meta.url);

const WEB = `services:
  web: { image: "web:1", volumes: ["./site.conf:/etc/site.conf", "./key.pem:/key.pem:ro"] }
  db: { image: "db:1", volumes: ["./data:/data"] }
`;

describe("swarm up", function () {
  this.timeout(30_000);
  let swarm: TeamCluster;
  let folder: string;
  let files: Record<string, string>;

  function write(name: string, content: string, mode = 0o644): void {
    const path = join(folder, name);
    fs.mkdirSync(dirname(path), { recursive: true });
    fs.writeFileSync(path, content, { mode });
    files[path] = content;
  }
  const run = (line: string, env = {}) =>
    runSwarm([...line.split(" "), join(folder, "compose.yaml")], undefined, {
      files,
      env: { SWARM_HOST: swarm.cluster.server.addresses[0]!, ...env },
    });
  async function succeeds(line: string): Promise<string> {
    const { status, out, err } = await run(line);
    assert.equal(status, 0, out + err);
    return out + err;
  }
  const UP = "up --no-wait --resolve-image never";
  const serviceOf = (id: string) => send(swarm.admin, "GET /services/:id", { id });
  const containerOf = async (id: string) => (await serviceOf(id)).Spec.TaskTemplate.ContainerSpec!;

  before(async () => {
    swarm = await openTeamCluster();
  });
  after(() => swarm.close());
  beforeEach(() => {
    folder = join(fs.mkdtempSync(join(tmpdir(), "skep-up-")), "My Shop");
    files = {};
    swarm.cluster.volumes = [];
    write("compose.yaml", WEB);
    write("site.conf", "one");
    write("key.pem", "private", 0o600);
  });
  afterEach(() => fs.rmSync(dirname(folder), { recursive: true }));

  it("prints what docs/deploying.md shows for its example", async () => {
    write("compose.yaml", blockWith("docs/deploying.md#top", "services:").text);
    write("nginx.conf", "events {}");
    const { text, output } = blockWith("docs/deploying.md#top", "swarm up");
    assert.ok(output);
    const command = text.replace(/^swarm /, "");
    assertHasExcerpt(await succeeds(`${command} --resolve-image never -p shop -f`), output);
  });

  it("names the stack after the folder, says what becomes of each path, and versions its files", async () => {
    const said = await succeeds(`${UP} -f`);
    assert.match(said, /\.\/site\.conf is sent along/);
    assert.match(said, /\.\/data is the volume myshop_dir\.data/);
    assert.ok(!fs.existsSync(join(folder, "data")));
    const { Mounts = [], Configs = [], Secrets } = await containerOf("myshop_web");
    assert.deepEqual(
      [Mounts, Configs, Secrets!.map(({ File }) => File!.Mode)],
      [[], [], [0o644, 0o600]],
    );
    assert.match(await succeeds(`${UP} --plan -f`), /Nothing would change/);
    write("site.conf", "two");
    const [, id] = /--planned (\w+)/.exec(await succeeds(`${UP} --plan -f`))!;
    assert.match((await run(`${UP} --planned 000000000000 -f`)).err, /have changed since plan/);
    await succeeds(`${UP} --planned ${id} -f`);
    assert.equal(
      (await containerOf("myshop_web")).Secrets![0]!.SecretName,
      `${Secrets![0]!.SecretName}.2`,
    );
  });

  it("lets the swarm create the missing directories of new mounts in the short form, in either mode", async () => {
    const deploy = "stack deploy -d --resolve-image never dirs";
    const created = async () => createdPaths((await serviceOf("dirs_db")).Spec.Labels);
    const file = (...more: string[]) => {
      const long = "{ type: bind, source: ./long, target: /l }";
      const volumes = ['"./data:/d"', '"./filled:/f"', '"./no.conf:/c"', long, ...more];
      write("compose.yaml", `services: { db: { image: "db:1", volumes: [${volumes.join()}] } }`);
    };
    file();
    write("filled/page", "only here");
    await succeeds(`${deploy} -c`);
    assert.deepEqual(await created(), [join(folder, "data")]);
    write("data/rows", "1");
    fs.rmSync(join(folder, "filled"), { recursive: true });
    assert.match(await succeeds("stack diff dirs -c"), /Nothing would change/);
    file('"/no/such/dir:/n"');
    await succeeds(`${deploy} -c`);
    assert.deepEqual(await created(), [join(folder, "data"), "/no/such/dir"]);
    write("compose.yaml", 'services: { db: { image: "db:1", volumes: ["/no/such/dir:/n"] } }');
    await succeeds(`${UP} -p own -f`);
    assert.deepEqual(createdPaths((await serviceOf("own_db")).Spec.Labels), ["/no/such/dir"]);
  });

  it("asks before it deploys over files in an image's volume that an older node does not keep", async () => {
    const version = (tag: number) =>
      write("compose.yaml", `services: { db: { image: "db:${tag}" } }`);
    const { store } = swarm.cluster;
    async function mount(isEmpty: boolean): Promise<void> {
      const { id } = store.view.service.resolve("own-volume_db");
      const { id: taskId } = await eventually("it runs", () =>
        [...store.view.task.by("service", id)].find(
          (task) => isWanted(task) && stateOf(task) === TaskState.RUNNING,
        ),
      );
      swarm.cluster.volumes = [make("NodeVolume", { taskId, target: "/rows", isEmpty })];
    }
    const up = `${UP} -p own-volume`;
    version(1);
    await succeeds(`${up} -f`);
    await mount(false);
    await succeeds(`${up} -f`);
    version(2);
    assert.match(await succeeds(`${up} --plan -f`), /declares a volume at \/rows/);
    const refused = await run(`${up} -f`);
    assert.match(refused.err, /save them first[^]*--yes/);
    assert.deepEqual([refused.status, (await containerOf("own-volume_db")).Image], [1, "db:1"]);
    swarm.cluster.volumes = undefined;
    assert.match((await run(`${up} -f`)).err, /cannot be listed[^]*--yes/);
    assert.equal((await containerOf("own-volume_db")).Image, "db:1");
    await mount(true);
    await succeeds(`${up} -f`);
  });

  it("updates a service with an image's volume, and says if that has no backups", async () => {
    const up = async (rest: string) => {
      write("compose.yaml", `services: { db: { ${rest} } }\nvolumes: { rows: }`);
      return run(`${UP} -p hidden -f`);
    };
    const kept = make("NodeVolume", {
      volume: { runtime: "docker", name: "hidden_db.1.rows-0.skep-image" },
      labels: { [IMAGE_PATH_LABEL]: "/rows" },
      isMounted: true,
    });
    await up('image: "db:1"');
    const users = [make("VolumeUser", { serviceName: "hidden_db", slot: 1 })];
    swarm.cluster.volumes = [{ ...kept, users }];
    const updated = await up('image: "db:2"');
    assert.deepEqual([updated.status, /Warning/.test(updated.err)], [0, false]);
    const planned = async () => (await run(`${UP} -p hidden --plan -f`)).err;
    assertMentions(await planned(), "/rows", "volume of its image");
    await up('image: "db:2", deploy: { labels: { skep.backup.none: "true" } }');
    assert.doesNotMatch(await planned(), /volume of its image/);
    swarm.cluster.volumes = [];
  });

  it("mentions an engine that does not answer only for volumes that the swarm lacks", async () => {
    write("bin/docker", "#!/bin/sh\necho 'Cannot connect' >&2; exit 1", 0o755);
    write(
      "compose.yaml",
      'services: { db: { image: "db:1", volumes: ["rows:/r"] } }\nvolumes: { rows: }',
    );
    const said = async (flags: string) => {
      const { status, err } = await run(`${UP} ${flags} -f`, { PATH: join(folder, "bin") });
      assert.equal(status, 0, err);
      return err;
    };
    assertMentions(await said("-p calm"), "start empty", "calm_rows");
    assert.doesNotMatch(await said("-p calm"), /start empty/);
    swarm.cluster.volumes = [
      make("NodeVolume", { volume: make("VolumeName", { name: "back_rows" }) }),
    ];
    assert.doesNotMatch(await said("-p back"), /start empty/);
  });

  it("says that a read-only path does not exist", async () => {
    write("compose.yaml", 'services: { web: { image: "web:1", volumes: ["./stie.conf:/c:ro"] } }');
    assert.match(
      await succeeds(`${UP} -p typo --plan -f`),
      /stie.conf does not exist, so \/c is an/,
    );
  });

  it("sends a node only what the ignore file leaves in a build's context", () => {
    for (const name of ["app.js", "data/rows", "docs/a.md", "docs/keep.md", "ops/Dockerfile"])
      write(name, "");
    write(".dockerignore", "data\r\ndocs\r\n!docs/keep.md\r\nops\r\n**/*.pem\r\n.*\r\n");
    assert.deepEqual([...contextPaths(folder, "ops/Dockerfile")].toSorted(), [
      "app.js",
      "compose.yaml",
      "docs/keep.md",
      "ops/Dockerfile",
      "site.conf",
    ]);
  });

  it("keeps its files in format 4", async () => {
    await succeeds(`${UP} -p golden -f`);
    const { Record } = await send(swarm.admin, "GET /skep/v1/stacks/:name", { name: "golden" });
    const kept = JSON.parse(
      Record!.Files!.replaceAll(folder, "/srv/shop").replaceAll(/"([UG]ID)":\d+/g, '"$1":0'),
    );
    assert.deepEqual(kept, JSON.parse(fs.readFileSync(GOLDEN, "utf8")));
  });

  it("is remembered by the stack, whose mode changes only on request", async () => {
    write("compose.yaml", 'services: { web: { image: "web:1" } }');
    await succeeds(`${UP} -p kept -f`);
    assert.match(await succeeds("stack diff kept -c"), /Nothing would change/);
    const leave = "stack deploy -d --resolve-image never --compose=false kept";
    assert.match((await run(`${leave} -c`)).err, /leaves Compose mode[^]*must be confirmed/);
    const body = {
      Files: [{ Path: "c", Data: btoa("services: { web: { image: a } }") }],
      ComposeFiles: ["c"],
    };
    await assert.rejects(
      send(swarm.admin, "POST /skep/v1/stacks/:name", { name: "kept", body }),
      /is in Compose mode/,
    );
    await succeeds(`${leave} --yes -c`);
    assert.equal((await serviceOf("kept_web")).Spec.Labels!["skep.compose"], undefined);
  });

  it("takes no service away from its data", async () => {
    await succeeds("stack deploy -d --resolve-image never bound -c");
    assert.match((await run(`${UP} -p bound --yes -f`)).err, /instead of its data in .*\/data\./);
    write("compose.yaml", 'services: { db: { image: "db:1", volumes: ["./data/db:/data"] } }');
    await succeeds(`${UP} -p nested -f`);
    write(
      "compose.yaml",
      'services: { db: { image: "db:1", volumes: ["./data/db:/data", "./data:/all"] } }',
    );
    assert.match(
      (await run(`${UP} -p nested -f`)).err,
      /instead of its data in the volume nested_dir\.data\.db/,
    );
  });

  it("leaves files that the dashboard can edit", async () => {
    await succeeds(`${UP} -p edited -f`);
    const before = await containerOf("edited_web");
    const { Revision: Base, Files } = await send(swarm.admin, "GET /skep/v1/stacks/:name/files", {
      name: "edited",
    });
    const { Path } = Files[0]!;
    const edit = (text: string) =>
      send(swarm.admin, "POST /skep/v1/stacks/:name", {
        name: "edited",
        body: {
          Base,
          Files: [{ Path, Data: btoa(text) }],
          ComposeFiles: [Path],
          ResolveImage: "never",
        },
      });
    await assert.rejects(edit(WEB.replace("./data", "./other")), /\.\/other is new/);
    await assert.rejects(edit(WEB.replace('/data"', '/data:ro"')), /changes what .*data becomes/);
    await edit(WEB.replace('"web:1"', '"web:1", hostname: front'));
    assert.deepEqual(await containerOf("edited_web"), { ...before, Hostname: "front" });
  });
});
