import assert from "node:assert/strict";
import { addressesOf } from "../../dashboard/core/addresses.ts";
import type { VolumeBackup } from "../../contract/api/data-types.ts";
import { drillState, setsOf } from "../../dashboard/core/backups.ts";
import { columnsOf, tilesOf, TILES_MAX } from "../../dashboard/core/columns.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { changedEntries, changesOf, editable, pairOf } from "../../dashboard/core/pairs.ts";
import { serviceRows } from "../../dashboard/core/service-rows.ts";
import { optionTexts, siteTexts } from "../../dashboard/core/settings.ts";
import { base64Of, fileText, refusalText } from "../../dashboard/core/text.ts";
import { jobsOf, plannedRuns } from "../../dashboard/core/jobs.ts";
import { findingsIn, MINUTE, NOW, service, swarm, task } from "../fakes/lists.ts";

describe("the map of a swarm", () => {
  it("draws the desired tasks, and counts those above the limit", () => {
    const tasks = Array.from({ length: TILES_MAX + 2 }, (_, i) =>
      task("running", MINUTE, { Slot: i + 1 }),
    );
    const [column] = columnsOf(swarm({ tasks: [...tasks, task("failed", MINUTE)] }));
    assert.equal(column?.tasks.length, TILES_MAX + 2);
    const tiles = tilesOf(column.tasks, new Map([["web", "shop"]]));
    assert.equal(tiles.length, TILES_MAX);
    const { id: _, ...first } = tiles[0]!;
    const title = "shop.1: running";
    assert.deepEqual(first, { service: "shop", state: "running", title });
  });

  it("draws the task of a job until it has ended", () => {
    const job = { DesiredState: "complete" };
    const tasks = [task("running", MINUTE, job), task("complete", MINUTE, job)];
    assert.equal(columnsOf(swarm({ tasks }))[0]?.tasks.length, 1);
  });
});

describe("the state of a service", () => {
  it("is starting, and not broken, while its first tasks start", () => {
    const ServiceStatus = { RunningTasks: 0, DesiredTasks: 3, CompletedTasks: 0 };
    const tasks = [1, 2, 3].map((Slot) => task("starting", MINUTE, { Slot }));
    const lists = swarm({ tasks, services: [service("web", { ServiceStatus })] });
    assert.deepEqual(serviceRows(lists, findingsIn(lists))[0]?.state, {
      tone: "busy",
      text: "starting",
    });
  });

  it("is not good while the server has a finding about it, even if its tasks run", () => {
    const tasks = [1, 2, 3].map((Slot) => task("running", MINUTE, { Slot }));
    const toneOf = (lists = swarm({ tasks })) =>
      serviceRows(lists, findingsIn(lists))[0]?.state.tone;
    assert.equal(toneOf(), "good");
    const UpdateStatus = { State: "paused", Message: "update paused due to failure" };
    assert.match(
      toneOf(swarm({ tasks, services: [service("web", { UpdateStatus })] })) ?? "",
      /warn|bad/,
    );
  });
});

describe("the backups of volumes", () => {
  const file = (Volume: string, day: number, more = {}): VolumeBackup => ({
    ID: `db.1/${Volume}/${day}.tar`,
    Set: `db.1/${day}`,
    Service: "db",
    Volume,
    CreatedAt: `2026-01-0${day}T00:00:00Z`,
    Size: 10,
    IsEncrypted: false,
    DataID: "d",
    SourceNode: "n1",
    StoredOn: [],
    ...more,
  });

  it("count as stored only on nodes that have all files of their set", () => {
    const on = (...nodes: string[]) => ({
      StoredOn: nodes.map((Node) => ({ Node, NodeID: Node })),
    });
    const [set] = setsOf([file("data", 2, on("a", "b")), file("wal", 2, on("b"))], []);
    assert.deepEqual(set?.StoredOn, on("b").StoredOn);
  });

  it("are shown as sets, the newest first, each with its own drill", () => {
    const DrillStatus = { PassedSets: ["db.1/2", "db.1/3"], FailedSets: ["db.1/3"] };
    const db = service("db", { DrillStatus });
    const files = [
      file("data", 1, { Set: undefined }),
      file("wal", 1, { Set: undefined }),
      ...[2, 3].flatMap((day) => [file("data", day), file("wal", day)]),
      file("data", 4, { IsSetIncomplete: true }),
    ];
    assert.deepEqual(
      setsOf(files, [db]).map((set) =>
        [set.replica, ...set.volumes, set.Size, drillState(set).text].join(" "),
      ),
      [
        "db.1 data 10 incomplete",
        "db.1 data wal 20 drill failed",
        "db.1 data wal 20 drill passed",
        "db.1 data 10 no drill result",
        "db.1 wal 10 no drill result",
      ],
    );
  });
});

describe("a refusal in a dialog", () => {
  it("says that the flag which it advises is for the command line", () => {
    assert.match(refusalText("to go on, add --force"), /command in a terminal with --force$/);
    assert.equal(refusalText("add a node"), "add a node");
  });
});

describe("an edit of variables", () => {
  const entries = ["A=1", "KEY=two\nlines", "B=x=y", "BARE"];
  const before = editable(entries.map(pairOf));

  it("applies only the edited lines, preserving concurrent changes", () => {
    const changes = changesOf(before, "A=2\r\n\nBARE=\n C=3");
    assert.deepEqual(changedEntries([...entries, "NEW=theirs"], changes), [
      "A=2",
      "KEY=two\nlines",
      "BARE",
      "NEW=theirs",
      "C=3",
    ]);
  });

  it("refuses a line without a key", () => {
    for (const text of ["A", "=1"]) assert.throws(() => changesOf(before, text), /KEY=value/);
  });
});

describe("an uploaded Compose file", () => {
  it("is read with a byte-order mark and in UTF-16, and refused in Latin-1", () => {
    const read = (text: string, encoding: BufferEncoding): string =>
      fileText(base64Of(Buffer.from(text, encoding)), "f");
    assert.deepEqual([read("\uFEFFé", "utf8"), read("\uFEFFé", "utf16le")], ["é", "é"]);
    assert.throws(() => read("é: 1", "latin1"), { details: { reason: "not-text", path: "f" } });
  });
});

describe("the addresses of a swarm", () => {
  it("cover services and active tasks, with their owners", () => {
    const on = (Addresses: readonly string[]): Partial<Task> => ({
      NetworksAttachments: [{ Network: { ID: "n", Spec: { Name: "backend" } }, Addresses }],
    });
    const tasks = [
      task("running", MINUTE, { ...on(["10.0.0.10/24", "fd00::a/64"]), Slot: 2 }),
      task("pending", MINUTE, { ...on(["10.0.0.9/24"]), Slot: 1, NodeID: "" }),
      task("running", MINUTE, { ...on(["10.0.0.11/24"]), ServiceID: "", Slot: 0, Name: "shell" }),
      task("failed", MINUTE, on(["10.0.0.3/24"])),
    ];
    const VirtualIPs = [{ NetworkID: "n", Addr: "10.0.0.2/24" }, { NetworkID: "n" }];
    const found = addressesOf(
      swarm({ services: [service("web", { Endpoint: { VirtualIPs } })], tasks }),
    );
    assert.deepEqual(
      found.map((one) => [one.network, one.address, one.owner, one.service, one.place].join(" ")),
      [
        "backend 10.0.0.2 web web ",
        "backend 10.0.0.9 web.1 web pending",
        "backend 10.0.0.10 web.2 web n1",
        "backend 10.0.0.11 shell  n1",
        "backend fd00::a web.2 web n1",
      ],
    );
  });
});

describe("the jobs of a swarm", () => {
  const mode = { ReplicatedJob: { TotalCompletions: 1 } };
  const job = (Labels = {}): Service => {
    const one = service("backup");
    return { ...one, Spec: { ...one.Spec, Mode: mode, Labels } };
  };
  const run = (Index: number, State: string, agoMs: number, Err = ""): Task => {
    const more = { ServiceID: "backup", DesiredState: "complete", JobIteration: { Index } };
    return task(State, agoMs, more, Err);
  };

  it("have runs with results and reasons, the newest first", () => {
    const tasks = [
      run(1, "failed", 9 * MINUTE, "disk full"),
      run(2, "failed", 8 * MINUTE, "disk full"),
      run(2, "complete", 7 * MINUTE),
      run(3, "shutdown", 2 * MINUTE),
      run(4, "pending", MINUTE, "no suitable node"),
    ];
    const [found, ...others] = jobsOf(swarm({ services: [job(), service("web")], tasks }));
    assert.deepEqual(others, []);
    assert.deepEqual(
      found?.runs.map(({ number, state, reason }) => `${number} ${state} ${reason}`.trimEnd()),
      ["4 running no suitable node", "3 stopped", "2 completed", "1 failed disk full"],
    );
    assert.equal(found?.runs[2]?.startedAt, NOW - 8 * MINUTE);
    assert.equal(found?.schedule, undefined);
  });

  it("are planned per day, up to the display limit", () => {
    const labels = { "skep.schedule": "0 */5 * * *", "skep.schedule.time-zone": "Asia/Tokyo" };
    const [found] = jobsOf(swarm({ services: [job(labels)] }));
    assert.deepEqual(found?.schedule, { cron: "0 */5 * * *", timeZone: "Asia/Tokyo" });
    const day = 24 * 60 * MINUTE;
    const midnight = NOW - (NOW % day);
    const days = [-1, 0, 1, 2].map((at) => midnight + at * day);
    const hours = (cron: string): readonly string[] =>
      plannedRuns({ cron, timeZone: "" }, days, NOW).map((runs) =>
        runs.map((at) => new Date(at).getUTCHours()).join(),
      );
    assert.deepEqual(hours("0 */5 * * *"), ["", "15,20", "0,5,10,15"]);
    assert.deepEqual(hours("0 3 2 1 *"), ["", "", "3"]);
    assert.deepEqual(hours("0 0 30 2 *"), ["", "", ""]);
  });
});

describe("the settings of a service", () => {
  it("are words, without the name of any label or the variables of a sidecar", () => {
    const labels = {
      "com.docker.stack.namespace": "shop",
      "com.docker.stack.https": "shop.test:80",
      "skep.https": "shop.test:80",
      "skep.https.www": "redirect",
      "skep.compose": "true",
      "skep.backup.schedule": "0 3 * * *",
      "skep.preemptible": "false",
      "skep.sidecars": '[{"Env":["PASSWORD=x"]}]',
    };
    assert.deepEqual(siteTexts(labels), ["shop.test to port 80", "www: redirect"]);
    assert.deepEqual(optionTexts(labels), [
      "Compose mode",
      "Backup schedule: 0 3 * * *",
      "Preemptible: no",
      "Sidecars",
    ]);
  });
});
