import assert from "node:assert/strict";
import { diagnose } from "../../../manager/health/diagnose.ts";
import type { DataOperation } from "../../../contract/api/data-types.ts";
import type { Finding } from "../../../contract/api/skep-types.ts";
import type { Service } from "../../../contract/api/service-types.ts";
import type { SwarmInfo } from "../../../contract/api/types.ts";
import { swarmScheduleText } from "../../../contract/views/backups.ts";
import { at, findingsIn, MINUTE, NOW, SECOND, service, swarm, task } from "../../fakes/lists.ts";

const HOUR = 60 * MINUTE;

function codesOf(more: Partial<Service>): readonly string[] {
  const db = service("db", more);
  const Spec = { ...db.Spec, Labels: { "skep.backup.schedule": "0 * * * *" } };
  return findingsIn(swarm({ services: [{ ...db, Spec }] })).map(({ Code }) => Code);
}

function madeAgo(ms: number, more: Partial<Service["BackupStatus"]> = {}): readonly string[] {
  return codesOf({ BackupStatus: { TriedAt: at(ms), LastSuccessAt: at(ms), ...more } });
}

describe("the findings about scheduled backups", () => {
  it("are absent while the next backup may still be running", () => {
    assert.deepEqual([madeAgo(0), madeAgo(2 * HOUR), codesOf({})], [[], [], []]);
  });

  it("report an overdue backup, even if none was ever tried or the clock was ahead", () => {
    for (const codes of [
      madeAgo(3 * HOUR),
      madeAgo(-HOUR),
      codesOf({ BackupScheduleSetAt: at(3 * HOUR), UpdatedAt: at(0) }),
    ])
      assert.deepEqual(codes, ["volume-backup-overdue"]);
  });

  it("count from a change of the schedule, unless an earlier backup has not ended", () => {
    const BackupStatus = { TriedAt: at(9 * HOUR), LastSuccessAt: at(9 * HOUR) };
    const db = service("db", { BackupStatus, BackupScheduleSetAt: at(MINUTE) });
    const Spec = { ...db.Spec, Labels: { "skep.backup.schedule": "0 * * * *" } };
    const codesDuring = (...operations: readonly DataOperation[]): readonly string[] =>
      findingsDuring(operations, { ...db, Spec }).map(({ Code }) => Code);
    assert.deepEqual(codesDuring(), []);
    assert.deepEqual(codesDuring(operation("backup", "running", { CreatedAt: at(8 * HOUR) })), [
      "volume-backup-overdue",
    ]);
  });

  it("report failures, warnings, and backups that exist on only one machine", () => {
    assert.deepEqual(
      codesOf({
        BackupStatus: {
          TriedAt: at(0),
          LastSuccessAt: at(0),
          Error: "full",
          Warning: "changed",
          NotCopied: "alone",
        },
        BackupDamage: "f5",
      }),
      [
        "volume-backup-failed",
        "volume-backup-damaged",
        "volume-backup-warning",
        // In a swarm of one node it is a note, and notes come last.
        "volume-backup-not-copied",
      ],
    );
  });

  it("report a set whose nodes were all removed, unless it is off-site", () => {
    const codesWith = (
      Keepers: readonly string[][],
      CopiedAt?: string,
      LackingServiceIDs?: readonly string[],
    ): readonly string[] => {
      const BackupStatus = { TriedAt: at(MINUTE), LastSuccessAt: at(MINUTE), Keepers };
      const offsiteContents = {
        IsSet: CopiedAt !== undefined,
        CopiedAt,
        ImageIDs: [],
        LackingServiceIDs,
      };
      const services = [service("db", { BackupStatus, BackupCoverage: { Schedule: "0 3 * * *" } })];
      const facts = { ...swarm({ services }), offsiteContents };
      return findingsIn(facts).map(({ Code }) => Code);
    };
    const here = swarm({}).nodes![0]!.ID;
    assert.deepEqual(codesWith([[here, "gone"]]), []);
    assert.deepEqual(codesWith([[here], ["gone"]]), ["volume-backup-lost"]);
    assert.deepEqual(codesWith([["gone"]], at(HOUR)), ["volume-backup-lost"]);
    assert.deepEqual(codesWith([["gone"]], at(0)), []);
    assert.deepEqual(codesWith([["gone"]], at(0), [service("db").ID]), ["volume-backup-lost"]);
  });

  it("count an off-site copy as another machine, once it has the last backup", () => {
    const BackupStatus = { TriedAt: at(HOUR), LastSuccessAt: at(HOUR), NotCopied: "alone" };
    const services = [service("db", { BackupStatus })];
    const isAlone = (Repository: string, CopiedAt?: string): boolean => {
      const facts = {
        ...swarm({ services }),
        offsite: { Repository, SetAt: at(3 * HOUR), CopiedAt },
      };
      return findingsIn(facts).some(({ Code }) => Code === "volume-backup-not-copied");
    };
    const remote = "sftp:backups.example.com:/skep";
    assert.equal(isAlone(remote, at(MINUTE)), false);
    assert.equal(isAlone(remote, at(2 * HOUR)), true);
    assert.equal(isAlone(remote), true);
    for (const path of ["/srv/skep", "local:/srv/skep"])
      assert.equal(isAlone(path, at(MINUTE)), true);
  });
});

function operation(Kind: string, Phase: string, more: Partial<DataOperation> = {}): DataOperation {
  return {
    ID: "o1",
    Kind,
    Subject: "db",
    ServiceID: "db",
    Phase,
    Attempts: 1,
    CreatedAt: at(HOUR),
    ...more,
  };
}

const SELF = {
  NodeID: "n1",
  NodeAddr: "",
  LocalNodeState: "active",
  ControlAvailable: true,
  VolumePolicy: "wait",
} as const;

function findingsDuring(
  operations: readonly DataOperation[],
  ...services: readonly Service[]
): readonly Finding[] {
  return diagnose({ ...swarm({ services }), operations, nowMs: NOW, swarm: SELF, failures: {} })
    .Findings;
}

describe("the finding restore-unfinished", () => {
  const halfRestored = service("db", { HalfRestoredSlots: [1] });

  it("has the error of the service's latest restore, and the command that finishes it", () => {
    const operations = [
      operation("restore", "failed", {
        CreatedAt: at(MINUTE),
        At: "2026-01-31T08:00:00Z",
        Error: "the disk is full",
      }),
      operation("restore", "failed", { Error: "an earlier error" }),
      operation("backup", "running", { CreatedAt: at(0) }),
      operation("restore", "running", { CreatedAt: at(0), Subject: "web", ServiceID: "web" }),
    ];
    assert.deepEqual(
      findingsDuring(operations, halfRestored).map(({ Code, Level, Evidence, Next }) => [
        Code,
        Level,
        Evidence,
        Next,
      ]),
      [
        [
          "restore-unfinished",
          "broken",
          "the disk is full",
          "swarm backup restore db.1 --at 2026-01-31T08:00:00Z",
        ],
      ],
    );
  });

  it("does not need the operation, which may have been deleted", () => {
    assert.equal(findingsDuring([], halfRestored)[0]?.Evidence, "it was interrupted");
  });

  it("is absent while a restore runs, and after one that has failed before it changed a volume", () => {
    assert.deepEqual(findingsDuring([operation("restore", "running")], halfRestored), []);
    assert.deepEqual(findingsDuring([operation("restore", "failed")], service("db")), []);
  });
});

describe("the finding volume-operation-slow", () => {
  const inCommand = (Phase: string, ms: number): DataOperation =>
    operation("backup", Phase, {
      Step: { Step: "command", Subject: "db.1", Node: "n1", Since: at(ms) },
    });

  it("names a step that has lasted a minute", () => {
    assert.deepEqual(
      findingsDuring([inCommand("running", 5 * MINUTE)], service("db")).map(
        ({ Code, Level, Cause, Evidence }) => [Code, Level, Cause, Evidence],
      ),
      [
        [
          "volume-operation-slow",
          "note",
          "the backup of db is taking a while",
          "Running the command in db.1, for 5 minutes now",
        ],
      ],
    );
    assert.equal(findingsDuring([inCommand("running", MINUTE)], service("db")).length, 1);
  });

  it("is absent for a shorter step, and for the step in which an attempt has failed", () => {
    const operations = [
      inCommand("running", 59 * SECOND),
      inCommand("waiting", HOUR),
      inCommand("failed", HOUR),
    ];
    assert.deepEqual(findingsDuring(operations, service("db")), []);
  });
});

describe("a default backup that has failed", () => {
  function nextAfter(IsOverDefaultLimit?: true): string | undefined {
    const db = service("db", {
      BackupCoverage: { Schedule: "0 3 * * *", IsDefault: true, SavedWith: ["db"] },
      BackupStatus: {
        TriedAt: at(0),
        Error: "too long",
        ...(IsOverDefaultLimit && { IsOverDefaultLimit }),
      },
    });
    return findingsDuring([], db).find(({ Code }) => Code === "volume-backup-failed")?.Next;
  }

  it("leads to a schedule with higher limits only if it has failed at a limit", () => {
    assert.match(nextAfter(true) ?? "", /^swarm update --backup-schedule .* --backup-pause-limit/);
    assert.equal(nextAfter(), "swarm backup create db");
  });
});

describe("the finding volumes-without-backup", () => {
  function mounting(name: string, Source: string, Labels: Record<string, string> = {}): Service {
    const plain = service(name);
    const Mounts = [{ Type: "volume", Source, Target: "/data" }];
    return {
      ...plain,
      Spec: { ...plain.Spec, Labels, TaskTemplate: { ContainerSpec: { Mounts } } },
    };
  }

  const unsaved = (...services: readonly Service[]): readonly Finding[] =>
    findingsDuring([], ...services).filter(({ Code }) => Code === "volumes-without-backup");

  it("is one note for all services", () => {
    const [only, ...others] = unsaved(
      service("web"),
      mounting("db", "pgdata"),
      mounting("wiki", "pages"),
    );
    assert.deepEqual(others, []);
    assert.equal(only?.Level, "note");
    assert.match(only.Evidence, /^pgdata \(db\), pages \(wiki\)\. .*skep\.backup\.none=true$/);
    assert.equal(only.Next, "swarm update --backup-schedule default");
  });

  it("leaves out volumes that their service can start without", () => {
    const BackupCoverage = { DisposableVolumes: ["cache"] };
    assert.deepEqual(unsaved({ ...mounting("web", "cache"), BackupCoverage }), []);
  });

  it("leaves out a volume that another service saves", () => {
    const db = mounting("db", "pgdata", { "skep.backup.schedule": "0 3 * * *" });
    const Mounts = ["own", "pgdata"].map((Source) => ({
      Type: "volume",
      Source,
      Target: `/${Source}`,
    }));
    const app = service("app");
    const [note] = unsaved(db, {
      ...app,
      Spec: { ...app.Spec, TaskTemplate: { ContainerSpec: { Mounts } } },
    });
    assert.match(note?.Evidence ?? "", /^own \(app\)\. If a service needs none/);
  });

  it("includes the volumes of images, and leaves out what the swarm's schedule saves", () => {
    const ofImage = service("db", { BackupCoverage: { ImageVolumes: ["db.1.data.skep-image"] } });
    assert.match(unsaved(ofImage)[0]?.Evidence ?? "", /^db\.1\.data\.skep-image \(db\)/);
    const BackupCoverage = { Schedule: "0 3 * * *", SavedWith: ["app"] };
    assert.deepEqual(findingsDuring([], { ...mounting("cron", "files"), BackupCoverage }), []);
  });

  it("names ten services, and counts the others", () => {
    const many = Array.from({ length: 12 }, (_, index) => mounting(`s${index}`, `v${index}`));
    assert.match(unsaved(...many)[0]?.Evidence ?? "", /v9 \(s9\), and those of 2 more services\./);
  });

  it("leaves out a volume that any of its services saves, or labels as needing no backup", () => {
    const reader = mounting("reader", "pgdata");
    const scheduled = mounting("db", "pgdata", { "skep.backup.schedule": "0 3 * * *" });
    assert.deepEqual(unsaved(reader, scheduled), []);
    assert.deepEqual(unsaved(reader, mounting("db", "pgdata", { "skep.backup.none": "true" })), []);
    assert.equal(unsaved(mounting("db", "pgdata", { "skep.backup.none": "false" })).length, 1);
  });
});

describe("a service whose replica a backup has stopped", () => {
  function levelsOf(
    RunningTasks: number,
    DesiredTasks: number,
    ...Stopped: readonly string[]
  ): readonly string[] {
    const db = service("db", { ServiceStatus: { RunningTasks, DesiredTasks, CompletedTasks: 0 } });
    return findingsDuring([operation("backup", "running", { Stopped })], db).map(
      ({ Code, Level }) => `${Code} ${Level}`,
    );
  }

  it("is not broken", () => {
    assert.deepEqual(levelsOf(0, 1, "db.1"), []);
    assert.deepEqual(levelsOf(0, 1), ["tasks-missing broken"]);
  });

  it("is broken once the stop has lasted for a minute", () => {
    const db = service("db", {
      ServiceStatus: { RunningTasks: 0, DesiredTasks: 1, CompletedTasks: 0 },
    });
    const operations = [operation("backup", "running", { Stopped: ["db.1"] })];
    const isMissing = (agoMs: number): boolean => {
      const tasks = [task("shutdown", agoMs, { ServiceID: "db", DesiredState: "shutdown" })];
      const facts = { ...swarm({ services: [db], tasks }), operations, nowMs: NOW, failures: {} };
      return diagnose({ ...facts, swarm: SELF }).Findings.some(
        ({ Code }) => Code === "tasks-missing",
      );
    };
    assert.deepEqual([50 * SECOND, 70 * SECOND].map(isMissing), [false, true]);
  });

  it("is reported if another replica is missing too", () => {
    assert.deepEqual(levelsOf(1, 3, "db.1"), ["tasks-missing warning"]);
  });

  it("is not confused with a service whose name begins like its own", () => {
    assert.deepEqual(levelsOf(0, 1, "db.old.1"), ["tasks-missing broken"]);
  });
});

describe("default backups that wait for an upgrade", () => {
  it("are a warning that names the manager, and are not shown as a schedule", () => {
    const info: SwarmInfo = { ...SELF, HasDefaultBackups: true, DefaultBackupsWaitFor: ["old"] };
    const found = diagnose({ nowMs: NOW, swarm: info, failures: {} }).Findings.filter(
      ({ Code }) => Code === "version-differs",
    );
    assert.deepEqual(
      found.map(({ Level, Evidence }) => [Level, Evidence]),
      [["warning", "release 0.6.0 runs on old"]],
    );
    assert.equal(swarmScheduleText(info), "none until the upgrade of old");
  });
});

describe("whether the swarm's backups are switched off", () => {
  it("follows from the swarm's settings, without any report of a manager", () => {
    const Cluster = { Spec: { Labels: {} } } as NonNullable<SwarmInfo["Cluster"]>;
    const areOff = (more: Partial<SwarmInfo>): true | undefined =>
      diagnose({ nowMs: NOW, swarm: { ...SELF, ...more }, failures: {} }).AreBackupsOff;
    assert.deepEqual(
      [areOff({ Cluster }), areOff({ Cluster, HasDefaultBackups: true }), areOff({})],
      [true, undefined, undefined],
    );
  });
});
