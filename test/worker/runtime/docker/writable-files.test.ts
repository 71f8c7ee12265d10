import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type Docker from "dockerode";
import { FILE_KEYS_LABEL } from "../../../../contract/file-volume.ts";
import { make, type Fields } from "../../../../proto/codec.ts";
import {
  RestartPolicyCondition,
  type ContainerSpec,
  type Task,
} from "../../../../proto/generated.ts";
import { FileVolumeStore } from "../../../../worker/runtime/docker/file-volume-store.ts";
import { WritableFiles, type FileUser } from "../../../../worker/runtime/docker/writable-files.ts";
import { Volumes } from "../../../../worker/runtime/process/volumes.ts";
import { containerTask } from "../tasks.ts";

const { signal } = new AbortController();
const VOLUME = "shop_a.skep-file";
const NOTHING = { imageVolumes: [], changedFiles: [], setAsideFiles: [] };
const KEPT = { ...NOTHING, imageVolumes: [VOLUME] };

function taskOf(id: string, team = "red", more: Fields<ContainerSpec> = {}, name = "/a"): Task {
  const secrets = [
    make("SecretReference", { secretName: "shop_a.2", file: make("FileTarget", { name }) }),
  ];
  const labels = { "com.docker.stack.namespace": "shop", "skep.team": team };
  const task = containerTask(id, { image: "a", secrets, writableSecrets: [name], ...more });
  const serviceAnnotations = make("Annotations", { name: `shop_${id}`, labels });
  const volumeAccess = make("VolumeAccess", { team, teamId: `id-of-${team}` });
  return { ...task, serviceId: `of-${id}`, serviceAnnotations, volumeAccess };
}

const using = (Source: string, Running = true, Destination = "/a"): FileUser => ({
  Mounts: [{ Source, Destination }],
  State: { Running },
});

const read = (path: string): string => fs.readFileSync(path, "utf8");

describe("a node's copy of a writable secret", () => {
  let dir: string;
  let files: WritableFiles;
  let volumes: FileVolumeStore;
  /** The sources that the engine's running container has mounted. */
  let mounted: readonly string[];
  const docker = {
    listContainers: () =>
      Promise.resolve([{ State: "running", Mounts: mounted.map((Source) => ({ Source })) }]),
  } as unknown as Docker;

  function restart(): void {
    volumes = new FileVolumeStore(join(dir, "volumes"), new Volumes(join(dir, "engine")), docker);
    files = new WritableFiles(join(dir, "copies"), volumes);
  }
  beforeEach(() => {
    dir = fs.mkdtempSync(join(tmpdir(), "skep-writable-"));
    mounted = [];
    restart();
  });
  afterEach(() => fs.rmSync(dir, { recursive: true }));

  async function place(task: Task, content = "first", mode = 0o644): Promise<string> {
    const path = join(dir, "secret");
    fs.writeFileSync(path, content);
    fs.chmodSync(path, mode);
    const { name } =
      task.spec!.runtime === "container" ? task.spec!.container.secrets[0]!.file! : { name: "" };
    const target = make("FileTarget", { name, mode });
    const file = { kind: "secret", target, data: Buffer.from(content) } as const;
    return (await files.place(task, [{ file, path }], null, signal))[0]!.path;
  }
  const settle = (task: Task, container: FileUser) => files.settle(task, container, signal);
  const listed = async () => (await volumes.list("", signal)).map(({ name }) => name);
  const asideIn = ({ setAsideFiles }: { setAsideFiles: readonly string[] }): readonly string[] =>
    setAsideFiles.map((name) => read(join(dir, "copies", name)));

  async function written(): Promise<string> {
    const path = await place(taskOf("t1"));
    fs.writeFileSync(path, "written");
    assert.deepEqual(await settle(taskOf("t1"), using(path, false)), KEPT);
    return path;
  }

  it("is no volume while it is unchanged, and is deleted once no container has it or is being created", async () => {
    const path = await place(taskOf("t1"));
    assert.deepEqual([await settle(taskOf("t1"), using(path)), await listed()], [NOTHING, []]);
    await place(taskOf("t2"));
    await files.release(taskOf("t1"), docker, signal);
    assert.ok(fs.existsSync(path));
    restart();
    mounted = [path];
    await files.release(taskOf("t1"), docker, signal);
    assert.ok(fs.existsSync(path));
    mounted = [];
    await files.release(taskOf("t2"), docker, signal);
    assert.deepEqual(fs.readdirSync(join(dir, "copies")), []);
  });

  // A bind mount keeps the inode, so a copy instead of a rename would miss the later writes.
  it("becomes a volume under the containers that write to it, and is reported for each", async () => {
    const path = await place(taskOf("t1"));
    assert.equal(await place(taskOf("t2")), path);
    const descriptor = fs.openSync(path, "a");
    fs.writeSync(descriptor, " early");
    restart();
    assert.deepEqual(await settle(taskOf("t1"), using(path)), KEPT);
    fs.writeSync(descriptor, " late");
    fs.closeSync(descriptor);
    assert.deepEqual(await settle(taskOf("t2"), using(path)), KEPT);
    mounted = [path];
    const [found] = await volumes.list(VOLUME, signal);
    assert.deepEqual(
      [read(join(found!.path, "file")), found!.isMounted],
      ["first early late", true],
    );
  });

  it("outlasts its task, swarmd and other content once it was changed, until it has another key", async () => {
    await written();
    await files.release(taskOf("t1"), docker, signal);
    restart();
    assert.equal(read(await place(taskOf("t2"), "second")), "written");
    const labels = { [FILE_KEYS_LABEL]: '{"shop_a":"shop_a-2"}' };
    assert.equal(read(await place(taskOf("t3", "red", { labels }))), "first");
    await volumes.remove(VOLUME, signal);
    assert.equal(read(await place(taskOf("t4"))), "first");
  });

  it("becomes a volume for the next task if nobody has noticed the change", async () => {
    fs.writeFileSync(await place(taskOf("t1")), "written");
    restart();
    assert.deepEqual([read(await place(taskOf("t2"))), await listed()], ["written", [VOLUME]]);
  });

  it("is refused to another team, and if the volume has a link in its place", async () => {
    await written();
    await assert.rejects(place(taskOf("t2", "blue")), { code: "denied" });
    fs.rmSync(volumes.fileOf(VOLUME));
    fs.symlinkSync(join(dir, "secret"), volumes.fileOf(VOLUME));
    await assert.rejects(place(taskOf("t2")), { code: "failed-precondition" });
  });

  it("holds nothing if it is a log", async () => {
    const task = taskOf("t1", "red", {}, "/var/log/a");
    const path = await place(task);
    fs.writeFileSync(path, "line");
    assert.deepEqual(await settle(task, using(path, true, "/var/log/a")), NOTHING);
    assert.deepEqual([read(await place(task)), await listed()], ["line", []]);
  });

  describe("that is first changed as its task stops", () => {
    const successor = { ...taskOf("t2"), serviceId: "of-t1" };

    it("makes a waiting successor with other content stale", async () => {
      const path = await place(successor, "second");
      assert.equal(files.isStale(successor, using(path, false)), false);
      await written();
      assert.equal(files.isStale(successor, using(path, false)), true);
      assert.equal(files.isStale(successor, using(await place(successor, "second"), false)), false);
    });

    it("is kept apart from a running successor that shares it", async () => {
      const path = await place(successor);
      await settle(successor, using(path));
      fs.writeFileSync(path, "written");
      await settle(taskOf("t1"), using(path, false));
      fs.writeFileSync(path, "overwritten");
      assert.deepEqual(asideIn(await settle(successor, using(path))), ["written"]);
    });

    it("is reported by a running successor with other content, also after that has written", async () => {
      const path = await place(successor, "second");
      await written();
      assert.deepEqual(await settle(successor, using(path)), {
        ...NOTHING,
        setAsideFiles: [VOLUME],
      });
      fs.writeFileSync(path, "newer");
      const found = await settle(successor, using(path));
      assert.deepEqual([found.imageVolumes, asideIn(found)], [[VOLUME], ["written"]]);
      assert.equal(read(volumes.fileOf(VOLUME)), "newer");
    });

    it("never replaces the file of a running successor", async () => {
      const [old, next] = [await place(taskOf("t1")), await place(successor, "second")];
      fs.writeFileSync(next, "newer");
      await settle(successor, using(next));
      mounted = [next];
      fs.writeFileSync(old, "written");
      assert.deepEqual((await settle(taskOf("t1"), using(old))).changedFiles, ["/a"]);
      await settle(taskOf("t1"), using(old, false));
      assert.deepEqual(asideIn(await settle(successor, using(next))), ["written"]);
      assert.equal(read(volumes.fileOf(VOLUME)), "newer");
    });
  });

  it("keeps its content when a service asks for another mode, and the mode that a task gave it otherwise", async () => {
    const state = (one: string) => [read(one), fs.statSync(one).mode & 0o777];
    fs.chmodSync(await written(), 0o600);
    assert.deepEqual(state(await place(taskOf("t2"))), ["written", 0o600]);
    const { spec, ...task } = taskOf("t3");
    const restartPolicy = make("RestartPolicy", { condition: RestartPolicyCondition.NONE });
    const labels = { "skep.files-of": "shop", "skep.team": "red" };
    const serviceAnnotations = make("Annotations", { name: "run", labels });
    const oneOff = { ...task, serviceAnnotations, spec: { ...spec!, restart: restartPolicy } };
    assert.deepEqual(state(await place(oneOff, "first", 0o664)), ["written", 0o600]);
    assert.deepEqual(state(await place(taskOf("t4"), "first", 0o664)), ["written", 0o664]);
  });
});
