import assert from "node:assert/strict";
import { abortable } from "../../../lib/abort.ts";
import { systemClock } from "../../../lib/clock.ts";
import { systemRandom } from "../../../lib/random.ts";
import { Store } from "../../../manager/store/store.ts";
import { make } from "../../../proto/codec.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aService } from "../../fakes/objects.ts";

describe("the ID of a stored request", () => {
  it("differs from that of a cancelled one, which is still being replicated", async () => {
    const store = new Store({ clock: systemClock, random: systemRandom });
    const raft = new LocalRaft(store);
    store.attach({
      status: () => raft.status(),
      propose: (data, signal) =>
        signal ? abortable(raft.propose(data), signal) : raft.propose(data),
    });
    for (const name of ["a", "b"]) await store.update((tx) => tx.create("service", aService(name)));
    const stop = (name: string, signal?: AbortSignal) =>
      store.update((tx) => {
        const intent = make("ServiceIntent", { id: store.version, action: "stop" });
        tx.update("service", { ...tx.view.service.resolve(name), intent });
      }, signal);
    const first = new AbortController();
    raft.hold();
    const cancelled = assert.rejects(stop("a", first.signal), { name: "AbortError" });
    first.abort();
    await cancelled;
    const second = stop("b");
    raft.release();
    await second;
    const [a, b] = [...store.view.service.all()].map(({ intent }) => intent!.id);
    assert.ok(a! < b!, `${a} and ${b}`);
  });
});
