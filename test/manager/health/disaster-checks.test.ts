import assert from "node:assert/strict";
import { disasterLosses } from "../../../manager/health/disaster-checks.ts";
import type { Facts } from "../../../manager/health/facts.ts";
import { isOnOwnDisk } from "../../../api/routes/offsite.ts";
import { CHANGED_FILES_LABEL } from "../../../contract/api/labels.ts";
import type { Mount, Service, ServiceSpec } from "../../../contract/api/service-types.ts";
import { at, MINUTE, NOW, service, task } from "../../fakes/lists.ts";

const SCHEDULE = { "skep.backup.schedule": "0 3 1 1 *" };
const COPIED = { IsSet: true, CopiedAt: at(MINUTE), ImageIDs: ["old"] };
const volume = (Source: string, more: Partial<Mount> = {}): Mount => ({
  Type: "volume",
  Source,
  Target: "/data",
  ...more,
});
const bind = (Source: string, more: Partial<Mount> = {}) =>
  volume(Source, { Type: "bind", ...more });
const on = (Name: string, type = "") => ({
  VolumeOptions: { DriverConfig: { Name, Options: { type } } },
});
const image = (ID: string, NodeIDs = ["n1"]) => ({ Image: `${ID}:1@${ID}`, ID, NodeIDs });

function user(name: string, Mounts: Mount[], spec: Partial<ServiceSpec> = {}): Service {
  const one = service(name);
  return {
    ...one,
    BackupScheduleSetAt: at(MINUTE),
    Spec: { ...one.Spec, TaskTemplate: { ContainerSpec: { Mounts } }, ...spec },
  };
}

function saved(name: string, agoMs: number, more: Partial<Service["BackupStatus"]> = {}): Service {
  const BackupStatus = { TriedAt: at(agoMs), LastSuccessAt: at(agoMs), ...more };
  return { ...user(name, [volume(`${name}-data`)], { Labels: SCHEDULE }), BackupStatus };
}

function findings(more: Partial<Facts>) {
  const facts = {
    nowMs: NOW,
    failures: {},
    swarm: {},
    services: [],
    offsite: {},
    offsiteContents: COPIED,
  };
  return disasterLosses({ ...facts, ...more } as Facts)?.findings ?? assert.fail();
}

describe("the finding not-off-site", () => {
  it("is absent if nothing would be lost, also without a repository", () => {
    const harmless = [
      bind("/var/run/docker.sock"),
      bind("/srv/static", { ReadOnly: true }),
      volume("scratch", on("local", "tmpfs")),
    ];
    const services = [
      user("web", harmless),
      user("cache", [volume("cache"), bind("/srv/cache")], {
        Labels: { "skep.backup.none": "true" },
      }),
    ];
    assert.deepEqual(
      findings({
        services,
        keptImages: [image("shop")],
        offsiteContents: { IsSet: false, ImageIDs: [] },
      }),
      [],
    );
    const job = user("migrate", [volume("db-data")], { Mode: { ReplicatedJob: {} } });
    assert.deepEqual(
      findings({ services: [job, saved("db", 2 * MINUTE)], keptImages: [image("old")] }),
      [],
    );
  });

  it("lists everything at once, with the first command that helps", () => {
    const Secrets = [
      { SecretID: "s", SecretName: "s", File: { Name: "/app.ini", UID: "0", GID: "0", Mode: 0 } },
    ];
    const TaskTemplate = { ContainerSpec: { Secrets } };
    const Labels = { [CHANGED_FILES_LABEL]: '["/app.ini"]' };
    const [finding, ...others] = findings({
      services: [
        user("new", [volume("new-data")], { Labels: SCHEDULE }),
        { ...saved("db", 0), BackupCoverage: { ImageVolumes: ["db.1.log.skep-image"] } },
        user("job", [volume("results")], { Mode: { ReplicatedJob: {} } }),
        user("files", [bind("/srv/files"), volume("a", on("rexray")), volume("b", on("", "nfs"))]),
        user("web", [], { TaskTemplate }),
      ],
      tasks: [task("running", 0, { Labels, Spec: TaskTemplate })],
      keptImages: [image("old"), image("shop")],
    });
    assert.deepEqual([others, finding?.Next], [[], "swarm backup create new"]);
    assert.deepEqual(finding?.Evidence.split(". Move")[0]?.split(", "), [
      "the volume new-data (new: no backup since the service was created)",
      "the volume db-data (db: its last backup is not off-site yet)",
      "the volume db.1.log.skep-image (db: its last backup is not off-site yet)",
      "the image shop:1",
      "the bind mount /srv/files (files)",
      "the volume a on rexray (files)",
      "the volume b on nfs (files)",
      "the changes to the file /app.ini (web)",
    ]);
  });

  it("judges the volumes of a shared set by the service that saves it", () => {
    const BackupCoverage = { Schedule: "@daily", SavedWith: ["db"] };
    const cron = { ...user("cron", [volume("db-data"), volume("spool")]), BackupCoverage };
    assert.match(findings({ services: [saved("db", 0), cron] })[0]?.Evidence ?? "", /spool \(cron/);
    assert.deepEqual(findings({ services: [saved("db", 2 * MINUTE), cron] }), []);
  });

  it("advises no label that would end the backups of the swarm's schedule", () => {
    const swarm = { Cluster: { Spec: { Labels: { "skep.backup.schedule": "@daily" } } } };
    const facts = { services: [user("files", [bind("/srv/files")])], swarm } as unknown as Facts;
    assert.equal(findings(facts)[0]?.Next, "swarm service inspect --pretty SERVICE");
  });

  it("names a volume that only its node knows to be on a file server", () => {
    const web = { ...user("web", [volume("media")]), BackupCoverage: { RemoteVolumes: ["media"] } };
    assert.match(findings({ services: [web] })[0]?.Evidence ?? "", /^the remote volume media/);
  });

  it("names a repository that is a directory, unless that is on a network file system", () => {
    const mounts = [
      { point: "/", type: "ext4" },
      { point: "/mnt/nas", type: "nfs4" },
    ];
    const said = (repository: string) =>
      findings({
        offsiteContents: { ...COPIED, IsOnOwnDisk: isOnOwnDisk(repository, mounts) },
      }).map(({ Evidence, Next }) => `${Evidence}: ${Next}`);
    for (const own of ["/srv/repo", "local:/srv/repo", "/mnt/nasty"])
      assert.match(said(own).join(), /^all copies .* own disk\): swarm backup offsite set --help$/);
    for (const away of ["/mnt/nas/repo", "local:/mnt/nas", "sftp:host:/srv/repo"])
      assert.deepEqual(said(away), []);
  });

  it("repeats no other finding", () => {
    const services = [user("bare", [volume("bare")]), saved("failing", 0, { Error: "full" })];
    assert.deepEqual(findings({ services, keptImages: [image("lost", [])] }), []);
    assert.deepEqual(findings({ services: [saved("db", 0)], offsite: { Error: "down" } }), []);
  });

  it("leads to a repository, and a member to an admin", () => {
    const facts = { services: [saved("db", 0)], offsiteContents: { IsSet: false, ImageIDs: [] } };
    assert.equal(findings(facts)[0]?.Next, "swarm backup offsite set --help");
    assert.match(findings({ ...facts, offsite: undefined })[0]?.Next ?? "", /^ask an admin/);
  });
});
