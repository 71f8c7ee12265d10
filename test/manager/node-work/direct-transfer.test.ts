/** The leader's copies of an image between two nodes that have real TLS connections and fake engines. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { PassThrough } from "node:stream";
import { linked } from "../../../lib/abort.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { ImageCopies } from "../../../manager/images/images.ts";
import type { Client } from "../../../manager/node-work/client.ts";
import type { DataModules } from "../../../manager/volumes/modules.ts";
import { NodeCalls, type OpenSession } from "../../../manager/node-work/node-calls.ts";
import { Store } from "../../../manager/store/store.ts";
import { checkAsk } from "../../../manager/task-access/ask.ts";
import { make } from "../../../proto/codec.ts";
import { NodeState } from "../../../proto/generated.ts";
import { TransferPort } from "../../../worker/data/direct/transfer-port.ts";
import type { ImageStore } from "../../../worker/runtime/node-data.ts";
import type { AnswerModules } from "../../../worker/task-access/answer.ts";
import { createAnswer } from "../../../worker/task-access/create-answer.ts";
import { createTestCa } from "../../fakes/certificates.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode } from "../../fakes/objects.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const platform = { os: "linux", architecture: "amd64" };
const IMAGE = make("NodeImage", { id: `sha256:${"a".repeat(64)}`, ...platform });

/** Starts a copy from node `a` to node `b`, whose certificate is that of `certified`. */
async function startCopy({ certified = "b" } = {}) {
  const base = { clock: new SimClock(), random: new SeededRandom("direct"), log: silentLog };
  const store = new Store(base);
  store.attach(new LocalRaft(store));
  const ca = await createTestCa();
  const [archive, loaded] = [new PassThrough(), new PassThrough()];
  const seen = { steps: [] as string[], relayedBytes: 0 };
  const engineOf = (id: string): Partial<ImageStore> => ({
    list: async () => (id === "a" ? [IMAGE] : []),
    save: async () => archive,
    countKnown: async () => 0,
    load: async (_work, input) => {
      for await (const chunk of input ?? []) loaded.write(chunk);
      loaded.end();
      return IMAGE;
    },
  });
  const workers = new Map<string, AnswerModules>();
  for (const [id, nodeId] of Object.entries({ a: "a", b: certified })) {
    const description = make("NodeDescription", { platform, runtimes: ["docker"] });
    const status = make("NodeStatus", { state: NodeState.READY, addr: "127.0.0.1" });
    await store.update((tx) => tx.create("node", aNode(id, { description, status })));
    const tls = { material: await ca.issue({ nodeId, role: "worker" }) };
    const transfers = new TransferPort({ host: "127.0.0.1", port: 0 }, { ...base, tls });
    const data = { volumes: [], images: engineOf(id), transfers };
    workers.set(id, { ...base, data } as unknown as AnswerModules);
  }
  const open: OpenSession = async function* (nodeId, ask, inputs, signal) {
    using link = linked(signal);
    const answer = createAnswer(ask, workers.get(nodeId)!, link.signal);
    const feed = async (): Promise<void> => {
      for await (const input of inputs) {
        if (input.kind === "data") seen.relayedBytes += input.data.length;
        await answer.take(input);
      }
    };
    feed().catch(() => {});
    try {
      yield* answer.outputs();
    } finally {
      link.abort();
    }
  };
  const life = new AbortController();
  const { signal } = life;
  signal.addEventListener("abort", () => archive.destroy());
  const modules = { ...base, store, nodes: new NodeCalls(store, open) } as unknown as DataModules;
  const report: Client["report"] = ({ step, message, doneBytes }) =>
    void seen.steps.push(`${step} ${message ?? doneBytes ?? ""}`.trim());
  const done = new ImageCopies(modules, signal).sendAhead("app:1", "a", "b", { signal, report });
  return { archive, loaded, seen, done, life };
}

describe("the transfer of an image", () => {
  it("bypasses the leader, and reports its route and progress", async () => {
    const { archive, loaded, seen, done } = await startCopy();
    archive.end("layers");
    await done;
    assert.equal(String(loaded.read()), "layers");
    assert.deepEqual(seen, {
      steps: ["direct", "image 0", "image 6", "image-done 6"],
      relayedBytes: 0,
    });
  });

  it("goes through the leader if the nodes cannot connect", async () => {
    const { archive, loaded, seen, done } = await startCopy({ certified: "c" });
    archive.end("layers");
    await done;
    assert.deepEqual([String(loaded.read()), seen.relayedBytes], ["layers", 6]);
    assert.match(seen.steps[0] ?? "", /^relayed a cannot connect to 127\.0\.0\.1:/);
  });

  it("fails with the sender's error, and the receiver's input stays incomplete", async () => {
    const { archive, loaded, done } = await startCopy();
    archive.write("lay");
    await once(loaded, "data");
    archive.destroy(new SwarmError("unavailable", "the engine has stopped"));
    await assert.rejects(done, { message: "node a: the engine has stopped" });
    assert.equal(loaded.writableEnded, false);
  });

  it("ends on both nodes when the client or the leadership goes", async () => {
    const { archive, loaded, done, life } = await startCopy();
    archive.write("lay");
    await once(loaded, "data");
    life.abort(new SwarmError("not-leader", "the leader has changed"));
    await assert.rejects(done, { code: "not-leader" });
    assert.equal(loaded.writableEnded, false);
  });

  it("cannot be granted by a client", () => {
    const { view } = new Store({ clock: new SimClock(), random: new SeededRandom("direct") });
    const ask = make("AccessRequest", { kind: "direct", direct: make("DirectWork") });
    assert.throws(() => checkAsk(view, ask), /unknown kind of request/);
  });
});
