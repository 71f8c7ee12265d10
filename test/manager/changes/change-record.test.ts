import assert from "node:assert/strict";
import {
  appendFile,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rm,
  stat,
  writeFile,
} from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "../../../lib/clock.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { ChangeRecord } from "../../../manager/changes/change-record.ts";
import type { Commit } from "../../../manager/store/history.ts";
import { Store } from "../../../manager/store/store.ts";
import type { Transaction } from "../../../manager/store/transaction.ts";
import type { Call } from "../../../proto/call.ts";
import { make } from "../../../proto/codec.ts";
import { NodeAvailability, type RecordedChange } from "../../../proto/generated.ts";
import type { CommittedEntry, StateMachine } from "../../../raft/index.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode, aSecret, aService, aTask } from "../../fakes/objects.ts";
import { assertMentions } from "../../assert-error.ts";

const ASKER = { nodeId: "m1", person: "zoë", verb: "POST /x" };
const CALL: Call = {
  signal: new AbortController().signal,
  caller: { ...ASKER, role: "manager", clusterId: "c", addr: "" },
};
const ALL = make("ListChangesRequest");

const summary = ({ version, action, kind, name, fields }: RecordedChange): string =>
  [version, action, kind, name, ...fields].filter((word) => word !== "").join(" ");

/** Keeps the log, for managers that restart. */
class LogKeeper implements StateMachine {
  readonly entries: CommittedEntry[] = [];
  apply(entries: readonly CommittedEntry[]): void {
    this.entries.push(...entries);
  }
  snapshot = () => assert.fail();
  restore = () => assert.fail();
}

describe("the record of changes", () => {
  let dir: string;
  let log: LogKeeper;
  let leader: { store: Store; record: ChangeRecord };
  let follower: typeof leader;

  async function open(name: string, fileBytesMax?: number): Promise<typeof leader> {
    const clock = { ...systemClock, after: () => () => {} };
    const options = { directory: join(dir, name), ...(fileBytesMax && { fileBytesMax }) };
    const record = await ChangeRecord.open(options, { clock, log: silentLog });
    const random = new SeededRandom(name);
    return { record, store: new Store({ clock: systemClock, random, recorder: record }) };
  }

  const update = (build: (tx: Transaction) => void): Promise<void> =>
    leader.store.update(build, CALL);
  const secret = (name: string): Promise<void> =>
    update((tx) => tx.create("secret", aSecret(name)));
  const summaries = async ({ record }: typeof leader): Promise<readonly string[]> =>
    (await record.list(ALL)).map(summary);
  const fileOf = (name: string): string => join(dir, name, "changes.log");

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-changes-"));
    log = new LogKeeper();
    leader = await open("leader");
    follower = await open("follower");
    leader.store.attach(new LocalRaft(leader.store, follower.store, log));
  });
  afterEach(async () => {
    await Promise.all([leader.record.close(), follower.record.close()]);
    await rm(dir, { recursive: true });
  });

  it("collects a change that comes during a write for the next batch", async () => {
    const commits: Commit[] = [];
    leader.store.onCommit((commit) => commits.push(commit));
    await secret("first");
    await secret("second");
    const other = await open("other");
    other.record.note(commits[0]!);
    const writing = other.record.close();
    other.record.note(commits[1]!);
    await writing;
    assert.doesNotMatch(await readFile(fileOf("other"), "utf8"), /second/);
    assert.deepEqual(await summaries(other), ["1 create secret first", "2 create secret second"]);
  });

  it("lists what users changed, without values, and omits the system's own changes", async () => {
    const web = aService("web");
    await update((tx) => {
      tx.create("service", web);
      tx.create("task", aTask("t1", web));
    });
    await update((tx) => {
      const service = tx.view.service.get("web")!;
      const spec = { ...service.spec!, annotations: { name: "web", labels: { tier: "1" } } };
      tx.update("service", { ...service, spec });
    });
    await update((tx) => tx.create("node", aNode("n1")));
    const { status } = aNode("n1");
    await update((tx) => tx.update("node", { ...tx.view.node.get("n1")!, status }));
    await update((tx) => {
      const node = tx.view.node.get("n1")!;
      const spec = { ...node.spec!, availability: NodeAvailability.DRAIN };
      tx.update("node", { ...node, spec });
    });
    await update((tx) => tx.remove("service", tx.view.service.get("web")!));
    const changes = await follower.record.list(ALL);
    assert.deepEqual(changes.map(summary), [
      "1 create service web",
      "2 update service web annotations.labels.tier",
      "3 create node n1",
      "5 update node n1 availability",
      "6 remove service web",
    ]);
    assert.deepEqual({ ...changes[0]?.askedBy }, ASKER);
  });

  it("lists a stack's new release, but not the state that the leader adds to it", async () => {
    await update((tx) => tx.create("stack", make("Stack", { id: "shop" })));
    for (const state of ["", "succeeded"]) {
      const releases = [make("StackRelease", { number: 1, state })];
      await update((tx) => tx.update("stack", { ...tx.view.stack.resolve("shop"), releases }));
    }
    const changes = await follower.record.list(ALL);
    assert.deepEqual(changes.map(summary), ["1 create stack shop", "2 update stack shop releases"]);
  });

  it("is identical on all managers, hashes included", async () => {
    for (const name of ["a", "b", "c"]) await secret(name);
    const proof = await leader.record.verify();
    assert.deepEqual(await follower.record.verify(), proof);
    assert.deepEqual(
      { lines: proof.lines, broken: proof.broken, hash: proof.hash.length },
      { lines: 3, broken: "", hash: 64 },
    );
    const [one, other] = await Promise.all(
      ["leader", "follower"].map((n) => readFile(fileOf(n), "utf8")),
    );
    assert.equal(one, other);
    assert.equal((await stat(fileOf("leader"))).mode & 0o777, 0o600);
  });

  it("detects a modified or deleted line", async () => {
    for (const name of ["a", "b", "c", "d"]) await secret(name);
    await leader.record.close();
    const text = await readFile(fileOf("leader"), "utf8");
    await writeFile(fileOf("leader"), text.replace('"b"', '"x"'));
    assertMentions((await leader.record.verify()).broken, "version 3", "modified");
    const lines = text.split("\n");
    await writeFile(fileOf("leader"), lines.toSpliced(3, 1).join("\n"));
    assert.match(
      (await leader.record.verify()).broken,
      /before the change of version 4 was modified/,
    );
    await writeFile(fileOf("leader"), lines.toSpliced(3, 1, "{").join("\n"));
    assert.match(
      (await leader.record.verify()).broken,
      /before the change of version 4 cannot be read/,
    );
  });

  it("resumes without duplicates after a kill in the middle of a line", async () => {
    await secret("a");
    await secret("b");
    await follower.record.close();
    const file = fileOf("follower");
    const text = await readFile(file, "utf8");
    await writeFile(file, text.slice(0, -40));
    follower = await open("follower");
    follower.store.apply(log.entries);
    assert.deepEqual(await summaries(follower), await summaries(leader));
    assert.equal(await readFile(file, "utf8"), text);
  });

  it("records the gap after a snapshot, and then matches the other managers again", async () => {
    await secret("a");
    await secret("b");
    const late = await open("late");
    await late.store.restore(2, leader.store.snapshot());
    await secret("c");
    late.store.apply(log.entries.slice(2));
    assert.deepEqual(await summaries(late), ["2 missing", "3 create secret c"]);
    assert.equal((await late.record.verify()).hash, (await leader.record.verify()).hash);
    assert.equal((await late.record.verify()).broken, "");
    await late.record.close();
    // After a restart, the manager's own snapshot does not mark any changes as missing.
    const again = await open("late");
    await again.store.restore(3, leader.store.snapshot());
    assert.deepEqual(await summaries(again), await summaries(late));
  });

  it("keeps a bounded number of files, with the hash chain continuing across them", async () => {
    const small = await open("small", 1_000);
    for (let at = 0; at < 60; at++) {
      await secret(`s${at}`);
      small.store.apply(log.entries.slice(-1));
      await small.record.close();
    }
    assert.equal((await readdir(join(dir, "small"))).length, 8);
    const { lines, broken, hash } = await small.record.verify();
    assert.equal(broken, "");
    assert.ok(lines > 8 && lines < 60, `${lines} lines`);
    assert.equal(hash, (await leader.record.verify()).hash);
  });

  it("blocks nothing while disk writes fail, and resumes afterwards", async () => {
    const directory = join(dir, "full");
    const file = join(directory, "changes.log");
    await mkdir(file, { recursive: true });
    let retry = (): void => {};
    const clock = {
      ...systemClock,
      after: (_: number, fire: () => void) => ((retry = fire), () => {}),
    };
    const record = await ChangeRecord.open({ directory }, { clock, log: silentLog });
    const store = new Store({ clock: systemClock, random: new SeededRandom(1), recorder: record });
    await secret("a");
    store.apply(log.entries);
    await record.close();
    await rm(file, { recursive: true });
    // The remains of an interrupted write.
    await appendFile(file, "skep changes 1\n{");
    retry();
    assert.deepEqual((await record.list(ALL)).map(summary), ["1 create secret a"]);
    assert.equal((await record.verify()).hash, (await leader.record.verify()).hash);
  });

  it("filters changes by kind, name and time", async () => {
    await secret("a");
    await update((tx) => tx.create("node", aNode("n1")));
    await secret("b");
    const found = async (fields: Partial<typeof ALL>): Promise<readonly string[]> =>
      (await leader.record.list({ ...ALL, ...fields })).map(({ name }) => name);
    assert.deepEqual(await found({ kind: "secret" }), ["a", "b"]);
    assert.deepEqual(await found({ name: "n1" }), ["n1"]);
    assert.deepEqual(await found({ limit: 2 }), ["n1", "b"]);
    assert.deepEqual(await found({ sinceMs: systemClock.now() + 1_000 }), []);
  });
});
