import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type Docker from "dockerode";
import { make } from "../../../../proto/codec.ts";
import { RestartPolicyCondition, type Task } from "../../../../proto/generated.ts";
import { WritableFiles } from "../../../../worker/runtime/docker/writable-files.ts";
import { containerTask } from "../tasks.ts";

const { signal } = new AbortController();
const target = make("FileTarget", { name: "/a", mode: 0o644 });

function taskOf(id: string, team: string = "red", secretName: string = "shop_a.2"): Task {
  const secrets = [make("SecretReference", { secretName, file: target })];
  const labels = { "com.docker.stack.namespace": "shop", "skep.team": team };
  const task = containerTask(id, { image: "a", secrets, writableSecrets: ["/a"] });
  const serviceAnnotations = make("Annotations", { name: `shop_${id}`, labels });
  return { ...task, serviceId: `of-${id}`, serviceAnnotations };
}

/** An engine with a container that mounts these paths. */
const engineWith = (...paths: string[]): Docker =>
  ({
    listContainers: () => Promise.resolve([{ Mounts: paths.map((Source) => ({ Source })) }]),
  }) as unknown as Docker;

describe("a node's copy of a writable secret", () => {
  let dir: string;
  let files: WritableFiles;
  const restart = () => (files = new WritableFiles(join(dir, "copies")));
  beforeEach(() => {
    dir = fs.mkdtempSync(join(tmpdir(), "skep-writable-"));
    restart();
  });
  afterEach(() => fs.rmSync(dir, { recursive: true }));

  function place(task: Task, content: string = "first", mode: number = 0o644): string {
    const path = join(dir, "secret");
    fs.writeFileSync(path, content);
    fs.chmodSync(path, mode);
    const file = {
      kind: "secret",
      target: { ...target, mode },
      data: Buffer.from(content),
    } as const;
    return files.place(task, [{ file, path }], null)[0]!.path;
  }

  it("outlasts its task and swarmd once it was changed, for its own stack and content only", async () => {
    const Source = place(taskOf("t1"));
    const changed = () => files.changed([{ Source, Destination: "/a" }]);
    assert.deepEqual(changed(), []);
    fs.writeFileSync(Source, "written");
    await files.release(taskOf("t1"), engineWith(), signal);
    restart();
    assert.deepEqual(changed(), ["/a"]);
    const paths = [place(taskOf("t2")), place(taskOf("t3", "blue")), place(taskOf("t4"), "second")];
    assert.deepEqual(
      paths.map((path) => fs.readFileSync(path, "utf8")),
      ["written", "first", "second"],
    );
  });

  describe("whose name changes", () => {
    const read = (task: Task) => fs.readFileSync(place(task), "utf8");
    const moved = (id: string) => taskOf(id, "red", "shop_moved");
    beforeEach(() => fs.writeFileSync(place(taskOf("t1")), "written"));

    it("follows its service to another team, and is then out of the former team's reach", () => {
      assert.equal(read(taskOf("t1", "blue")), "written");
      assert.equal(read(taskOf("t2", "blue")), "written");
      assert.equal(read({ ...taskOf("t1"), serviceId: "another" }), "first");
    });

    it("follows all its services when the file is moved, and back", () => {
      place(taskOf("t2"));
      fs.appendFileSync(place(moved("t1")), " twice");
      assert.equal(read(moved("t2")), "written twice");
      assert.equal(read(taskOf("t1")), "written twice");
    });

    it("follows a service that was removed and is created again, but not into another team", () => {
      assert.equal(read({ ...taskOf("t1", "blue", "shop_moved"), serviceId: "other" }), "first");
      assert.equal(read({ ...moved("t1"), serviceId: "again" }), "written");
    });

    it("leaves nothing under its former name for a service that is gone", async () => {
      place(taskOf("t2"));
      const Labels = { "com.docker.swarm.service.id": "of-t1" };
      const engine = { listContainers: () => Promise.resolve([{ Labels }]) } as unknown as Docker;
      await files.release(taskOf("t2"), engine, signal);
      assert.equal(read(taskOf("t1", "blue")), "written");
      assert.equal(read(taskOf("t3")), "first");
    });

    it("follows the service that was removed first, if that is the first to return", async () => {
      place(taskOf("t2"));
      const Labels = { "com.docker.swarm.service.id": "of-t2" };
      const engine = { listContainers: () => Promise.resolve([{ Labels }]) } as unknown as Docker;
      await restart().release(taskOf("t1"), engine, signal);
      const again = ["t1", "t2"].map((id) => ({ ...moved(id), serviceId: `again-${id}` }));
      assert.deepEqual([again.map(read), again.flatMap(aside)], [["written", "written"], []]);
    });

    it("has the first write that the old container makes, also after a new task has failed", async () => {
      const Source = place(taskOf("t2"), "unwritten");
      const descriptor = fs.openSync(Source, "a");
      place(moved("t2"), "unwritten");
      const old = { Labels: { "com.docker.swarm.service.id": "of-t2" }, Mounts: [{ Source }] };
      const engine = { listContainers: () => Promise.resolve([old]) } as unknown as Docker;
      await files.release(moved("t2"), engine, signal);
      fs.writeSync(descriptor, " no more");
      fs.closeSync(descriptor);
      assert.equal(fs.readFileSync(place(moved("t2"), "unwritten"), "utf8"), "unwritten no more");
    });

    it("follows a service whose container was still being created when another went", async () => {
      place(taskOf("t2"));
      const Labels = { "com.docker.swarm.service.id": "of-t2" };
      const engine = { listContainers: () => Promise.resolve([{ Labels }]) } as unknown as Docker;
      await files.release(taskOf("t2"), engine, signal);
      assert.equal(read(moved("t1")), "written");
    });

    it("parts from the copy of the services that stay", () => {
      place(taskOf("t2"));
      fs.appendFileSync(place(taskOf("t1", "blue")), " by blue");
      fs.appendFileSync(place(taskOf("t2")), " by red");
      assert.deepEqual([taskOf("t1", "blue"), taskOf("t2")].map(read), [
        "written by blue",
        "written by red",
      ]);
    });

    const aside = (task: Task) =>
      files
        .setAside([{ Source: place(task) }])
        .map((name) => fs.readFileSync(join(dir, "copies", name), "utf8"));

    it("replaces no copy that another service has, and is reported wherever that goes", () => {
      place(moved("t2"));
      assert.deepEqual([moved("t1"), moved("t2")].map(read), ["first", "first"]);
      assert.deepEqual(aside(moved("t1")), ["written"]);
      place(taskOf("t2", "blue"));
      assert.deepEqual(aside(taskOf("t1", "blue")), ["written"]);
      assert.deepEqual(aside(taskOf("t3")), []);
    });

    it("is not reported if only the service that moved first has written since", () => {
      place(taskOf("t2"));
      fs.appendFileSync(place(moved("t1")), " early");
      assert.deepEqual([read(moved("t2")), aside(moved("t2"))], ["written early", []]);
      assert.equal(read(taskOf("t3")), "first");
    });

    it("is two files as soon as one service has moved, also for a container that runs on", () => {
      const running = place(taskOf("t2"));
      fs.appendFileSync(place(moved("t1")), " there");
      const descriptor = fs.openSync(running, "a");
      place(taskOf("t2"));
      fs.writeSync(descriptor, " here");
      fs.closeSync(descriptor);
      assert.deepEqual([moved("t1"), taskOf("t2")].map(read), ["written there", "written here"]);
    });

    it("is reported with what a container writes after its file was set aside", async () => {
      const descriptor = fs.openSync(place(taskOf("t2")), "a");
      const [first, last] = [taskOf("t1", "blue"), taskOf("t2", "blue")];
      assert.deepEqual([first, last].map(aside), [[], []]);
      await files.release(first, engineWith(), signal);
      fs.writeSync(descriptor, " late");
      fs.closeSync(descriptor);
      assert.deepEqual(aside(last), ["written late"]);
    });

    it("is reported with what a service wrote after another had gone to a team", () => {
      const former = place(taskOf("t2"));
      assert.deepEqual(aside(taskOf("t1", "blue")), []);
      fs.appendFileSync(former, " late");
      const last = taskOf("t2", "blue");
      assert.deepEqual([read(last), aside(last)], ["written", ["written late"]]);
    });

    it("is not reported if all its services go to a team with the same content", () => {
      place(taskOf("t2"));
      assert.deepEqual([taskOf("t1", "blue"), taskOf("t2", "blue")].map(aside), [[], []]);
    });

    it("is reported to a service that leaves it to others for an existing copy", () => {
      place(taskOf("t2"));
      place(moved("t3"));
      assert.deepEqual([aside(moved("t1")), read(taskOf("t2"))], [["written"], "written"]);
    });
  });

  it("keeps its content when a service asks for another mode, and the mode that a task gave it otherwise", () => {
    const path = place(taskOf("t1"));
    const state = (one: string) => [fs.readFileSync(one, "utf8"), fs.statSync(one).mode & 0o777];
    fs.writeFileSync(path, "written");
    fs.chmodSync(path, 0o600);
    assert.deepEqual(state(place(taskOf("t2"))), ["written", 0o600]);
    const { spec, ...task } = taskOf("t3");
    const restartPolicy = make("RestartPolicy", { condition: RestartPolicyCondition.NONE });
    const serviceAnnotations = make("Annotations", {
      name: "shop",
      labels: { "skep.team": "red" },
    });
    const oneOff = { ...task, serviceAnnotations, spec: { ...spec!, restart: restartPolicy } };
    assert.deepEqual(state(place(oneOff, "first", 0o664)), ["written", 0o600]);
    assert.deepEqual(state(place(taskOf("t4"), "first", 0o664)), ["written", 0o664]);
  });

  it("is shared with the one-off tasks of its stack, within its team", () => {
    const runOf = (team: string): Task => {
      const labels = { "skep.files-of": "shop", "skep.team": team };
      return { ...taskOf("t2"), serviceAnnotations: make("Annotations", { name: "run", labels }) };
    };
    assert.equal(place(runOf("red")), place(taskOf("t1")));
    assert.notEqual(place(runOf("blue")), place(taskOf("t1")));
  });

  it("is deleted if it is unchanged, but not while a container has it or is being created", async () => {
    const path = place(taskOf("t1"));
    place(taskOf("t2"));
    await files.release(taskOf("t1"), engineWith(), signal);
    assert.ok(fs.existsSync(path));
    await restart().release(taskOf("t1"), engineWith(path), signal);
    assert.ok(fs.existsSync(path));
    await files.release(taskOf("t2"), engineWith(), signal);
    assert.ok(!fs.existsSync(path));
  });
});
