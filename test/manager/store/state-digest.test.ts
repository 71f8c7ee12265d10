import assert from "node:assert/strict";
import { Store } from "../../../manager/store/store.ts";
import { agreementAmong, type Answer } from "../../../model/state-comparison.ts";
import { make } from "../../../proto/codec.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { SeededRandom } from "../../../lib/random.ts";

/** A manager's store after a step for each name: it creates the config, changes it, or removes it with `-`. */
async function storeAfter(...steps: readonly string[]): Promise<Store> {
  const store = new Store({ clock: new SimClock(), random: new SeededRandom(1) });
  store.attach(new LocalRaft(store));
  for (const step of steps)
    await store.update((tx) => {
      const id = step.replace("-", "");
      const old = tx.view.config.get(id);
      const spec = make("ConfigSpec", {
        annotations: { name: id, labels: { n: `${store.version}` } },
      });
      if (!old) tx.create("config", make("Config", { id, spec }));
      else if (step === id) tx.update("config", { ...old, spec });
      else tx.remove("config", old);
    });
  return store;
}

const answerOf = (store: Store | null): Answer => ({
  isLearner: false,
  told: store && {
    report: { applied: store.version, digests: store.digests(), isOutvoted: false },
  },
});

function verdicts(...stores: readonly (Store | null)[]): readonly string[] {
  const answers = stores.map(answerOf);
  return answers.map((answer) => agreementAmong(answer, answers));
}

describe("the comparison of the managers' states", () => {
  const STEPS = ["a", "b", "a", "-b", "c", "-a"];

  it("finds a manager that is behind the same as the others", async () => {
    const ahead = await storeAfter(...STEPS);
    for (let count = 1; count <= STEPS.length; count++)
      assert.deepEqual(verdicts(ahead, await storeAfter(...STEPS.slice(0, count))), [
        "same",
        "same",
      ]);
  });

  it("names the one that differs from a majority, also after later changes", async () => {
    const [sound, other] = [await storeAfter(...STEPS), await storeAfter(...STEPS, "d")];
    const odd = await storeAfter("a", "b", "a", "-b", "lost", "-a", "d", "e");
    assert.deepEqual(verdicts(sound, odd, other), ["same", "outvoted", "same"]);
    assert.deepEqual(verdicts(sound, odd, null), ["differs", "differs", "unknown"]);
  });

  it("believes a manager that knows it is outvoted, however far the others have gone on", async () => {
    const report = make("ReportResponse", { applied: 1, isOutvoted: true });
    const odd = { isLearner: false, told: { report } };
    assert.equal(agreementAmong(odd, [odd, answerOf(await storeAfter(...STEPS))]), "outvoted");
  });

  it("is not changed by the part of a refused transaction that was undone", async () => {
    const store = await storeAfter("a", "b");
    const [before] = store.digests();
    const refused = store.update((tx) => {
      const [a, b] = tx.view.config.all();
      tx.remove("config", b!);
      tx.update("config", { ...a! });
      tx.create("config", { ...a!, id: "twin" });
    });
    await assert.rejects(refused, /already exists/);
    assert.equal(store.digests()[0]?.digest, before?.digest);
  });

  it("survives a snapshot", async () => {
    const [source, copy] = [await storeAfter(...STEPS), await storeAfter("a")];
    await copy.restore(source.version, source.snapshot());
    assert.deepEqual(verdicts(source, copy), ["same", "same"]);
    assert.deepEqual(verdicts(await storeAfter("a", "b"), copy), ["unknown", "unknown"]);
  });

  it("says nothing about a manager that is far behind, or too old for digests", async () => {
    const ahead = await storeAfter(...Array<string>(200).fill("a"));
    assert.deepEqual(verdicts(ahead, await storeAfter("b")), ["unknown", "unknown"]);
    const answers = [
      answerOf(ahead),
      { isLearner: false, told: { report: make("ReportResponse") } },
    ];
    assert.equal(agreementAmong(answers[0]!, answers), "unknown");
  });
});
