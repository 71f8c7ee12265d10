import assert from "node:assert/strict";
import fs from "node:fs";
import { backUpVolume } from "../../../manager/backups/back-up.ts";
import { readCatalog } from "../../../manager/backups/catalog.ts";
import { restoreVolume } from "../../../manager/backups/restore.ts";
import { giveVolumes } from "../../../manager/control/data-access.ts";
import { chooseVolume } from "../../../manager/volumes/choose.ts";
import { shownVolumes } from "../../../manager/volumes/inventory.ts";
import { planMove } from "../../../manager/volumes/moves/move-survey.ts";
import { removeVolume } from "../../../manager/volumes/remove-volume.ts";
import { listTeamImages, teamPush } from "../../../manager/images/team-images.ts";
import { mountKey, TEAM_ID_LABEL } from "../../../model/data/volume-access.ts";
import { withLabel } from "../../../model/owner.ts";
import { make } from "../../../proto/codec.ts";
import { MountType } from "../../../proto/generated.ts";
import { unstorable, withoutFields } from "../../../proto/storable.ts";
import { planMounts } from "../../../worker/runtime/process/mount-plan.ts";
import { Volumes } from "../../../worker/runtime/process/volumes.ts";
import { BackupWorld } from "../backups/backup-world.ts";
import { isReplacedName, replacedName } from "../../../contract/local-volume.ts";
import { END, tarMember } from "../../../contract/volume-archive/tar-blocks.ts";
import { aService } from "../../fakes/objects.ts";
import { errorWith } from "../../assert-error.ts";

const teamOf = (name: string) =>
  make("Team", { id: name, spec: make("TeamSpec", { annotations: { name, labels: {} } }) });
const { signal } = new AbortController();
const volume = { runtime: "process", name: "data" };
const ALL = { name: "", node: "", withSizes: false };

describe("a member's operations on data", () => {
  let world: BackupWorld;
  const as = (team: string) => ({ ...world.modules, team: teamOf(team) });
  const work = make("UserVolumeWork", { volume, force: true });
  const move = { service: "db", slot: 1, node: "m1", overwrite: true };
  const choice = make("ChooseVolumeWork", { volume, node: "w1" });
  const teamsOfSetAside = () =>
    [...world.store.view.volumeCopy.all()]
      .filter(({ name }) => isReplacedName(name))
      .map(({ nodeId, teamId }) => `${nodeId} ${teamId}`)
      .toSorted();
  const volumesOf = async (team: string) =>
    (await shownVolumes(as(team), ALL, signal)).volumes.map((one) => one.volume?.name);
  async function giveToBlue(): Promise<void> {
    await world.store.update((tx) => {
      for (const name of ["red", "blue"]) tx.create("team", teamOf(name));
    });
    await world.store.update((tx) => giveVolumes(tx, [tx.view.service.resolve("db")], "blue"));
  }

  beforeEach(async () => {
    world = new BackupWorld();
    await world.addNodes("m1", "w1");
    await world.addService("db", ["data"]);
    await world.store.update((tx) => {
      const db = tx.view.service.resolve("db");
      tx.update("service", { ...db, spec: withLabel(db.spec!, "skep.team", "red") });
    });
    await new Volumes(world.path("w1", "volumes")).create("data", { [TEAM_ID_LABEL]: "red" });
    await world.fill("w1", "data", "1", "db");
  });
  afterEach(() => world.close());

  it("hides a volume and its backups from other teams, and recovers it for its own", async () => {
    await world.backUp("db", "w1", "data");
    assert.deepEqual((await shownVolumes(as("blue"), ALL, signal)).volumes, []);
    assert.deepEqual((await readCatalog(as("blue"), "", signal)).backups, []);
    assert.notDeepEqual((await readCatalog(as("red"), "", signal)).backups, []);
    for (const act of [backUpVolume, removeVolume])
      await assert.rejects(act(work, as("blue"), world.client()), { code: "not-found" });
    await assert.rejects(chooseVolume(choice, as("blue"), world.client()), { code: "denied" });
    await chooseVolume(choice, as("red"), world.client());
    await world.lose("w1");
    await world.recover();
    assert.equal(world.copy("m1", "data").teamId, "red");
  });

  it("moves a replica only from the node on which it was seen", async () => {
    await assert.rejects(
      planMove(as("red"), { ...move, from: "m1" }, signal),
      /has moved to node w1/,
    );
    assert.equal((await planMove(as("red"), { ...move, from: "w1" }, signal)).source.id, "w1");
  });

  it("shows the data that a restore has replaced to the team that has got the volume", async () => {
    await world.backUp("db", "w1", "data");
    await world.store.update((tx) => {
      const db = tx.view.service.resolve("db");
      tx.update("service", { ...db, spec: withLabel(db.spec!, "skep.team", "blue") });
      tx.update("volumeCopy", { ...world.copy("w1", "data"), teamId: "blue" });
    });
    const archive = fs.readFileSync(world.backupsOn("m1")[0]!);
    await restoreVolume({ ...work, overwrite: true }, world.modules, world.client(archive));
    const namesFor = async (team: string) =>
      (await shownVolumes(as(team), ALL, signal)).volumes
        .map((one) => one.volume?.name ?? "")
        .toSorted();
    assert.match((await namesFor("blue")).join(), /^data,data\.skep-replaced-\w+$/);
    assert.deepEqual(await namesFor("red"), []);
  });

  it("takes the data that was set aside along when the service goes to another team", async () => {
    await world.backUp("db", "w1", "data");
    const archive = fs.readFileSync(world.backupsOn("m1")[0]!);
    await restoreVolume({ ...work, overwrite: true }, world.modules, world.client(archive));
    await giveToBlue();
    assert.deepEqual((await shownVolumes(as("red"), ALL, signal)).volumes, []);
    assert.equal((await shownVolumes(as("blue"), ALL, signal)).volumes.length, 2);
  });

  it("shows no team the data that 0.6.0 has set aside, before or after the service goes to another", async () => {
    // 0.6.0 creates this volume without labels, and records only what the node reports.
    const name = replacedName("data", 0);
    await new Volumes(world.path("w1", "volumes")).create(name, {});
    await world.fill("w1", name, "earlier");
    assert.deepEqual(await volumesOf("red"), ["data"]);
    await giveToBlue();
    assert.deepEqual([await volumesOf("red"), await volumesOf("blue")], [[], ["data"]]);
    assert.deepEqual(teamsOfSetAside(), ["w1 "]);
  });

  it("takes data from the former team that was set aside while a manager ran 0.6.0", async () => {
    await world.backUp("db", "w1", "data");
    const archive = fs.readFileSync(world.backupsOn("m1")[0]!);
    await restoreVolume({ ...work, overwrite: true }, world.modules, world.client(archive));
    const unknownToOld = new Set(unstorable(""));
    await world.store.update((tx) => {
      for (const copy of tx.view.volumeCopy.all()) {
        const stored = withoutFields("VolumeCopy", copy, unknownToOld, () => {});
        tx.update("volumeCopy", make("VolumeCopy", stored));
      }
    });
    assert.deepEqual(teamsOfSetAside(), ["w1 red"]);
    await giveToBlue();
    assert.deepEqual([await volumesOf("red"), await volumesOf("blue")], [[], ["data"]]);
    assert.equal((await shownVolumes(world.modules, ALL, signal)).volumes.length, 2);
  });

  it("leaves unrelated data of the same name with the former team, wherever that was set aside", async () => {
    await world.backUp("db", "w1", "data");
    const archive = fs.readFileSync(world.backupsOn("m1")[0]!);
    await new Volumes(world.path("m1", "volumes")).create("data", { [TEAM_ID_LABEL]: "red" });
    await world.fill("m1", "data", "unrelated");
    for (const node of ["w1", "m1"])
      await restoreVolume({ ...work, node, overwrite: true }, world.modules, world.client(archive));
    await giveToBlue();
    assert.deepEqual(teamsOfSetAside(), ["m1 red", "w1 blue"]);
  });

  for (const [whose, users, team] of [
    ["unrelated data", [], "red"],
    ["data that the service has left behind", ["db"], "blue"],
  ] as const)
    it(`gives ${whose} to team ${team} if a recovery has set it aside before the service goes to team blue`, async () => {
      await world.backUp("db", "w1", "data");
      await new Volumes(world.path("m1", "volumes")).create("data", { [TEAM_ID_LABEL]: "red" });
      await world.fill("m1", "data", "other");
      await world.claim("m1", "data", users, true);
      await world.lose("w1");
      await world.recover();
      await giveToBlue();
      assert.deepEqual(teamsOfSetAside(), [`m1 ${team}`]);
    });

  it("leaves another team's data with it when a recovery sets that aside", async () => {
    await world.backUp("db", "w1", "data");
    await new Volumes(world.path("m1", "volumes")).create("data", { [TEAM_ID_LABEL]: "blue" });
    await world.fill("m1", "data", "foreign");
    await world.lose("w1");
    await world.recover();
    const namesFor = async (team: string) =>
      (await shownVolumes(as(team), { ...ALL, node: "m1" }, signal)).volumes
        .map((one) => one.volume?.name)
        .join();
    assert.match(await namesFor("blue"), /^data\.skep-replaced-\w+$/);
    assert.equal(await namesFor("red"), "data");
  });

  it("neither touches nor names a foreign service that uses the team's volume", async () => {
    await world.addService("audit", ["data"]);
    await world.start("audit", "w1");
    const [listed] = (await shownVolumes(as("red"), ALL, signal)).volumes;
    assert.deepEqual(
      listed?.users.map(({ serviceName }) => serviceName),
      ["db"],
    );
    await assert.rejects(planMove(as("red"), move, signal), /outside your team/);
    await assert.rejects(chooseVolume(choice, as("red"), world.client()), /outside your team/);
    for (const act of [backUpVolume, removeVolume])
      await assert.rejects(
        act({ ...work, stop: true }, as("red"), world.client()),
        /outside your team/,
      );
    await assert.rejects(
      backUpVolume({ ...work, command: "true" }, as("red"), world.client()),
      /no running task/,
    );
  });

  it("does not move onto a volume that the team does not own", async () => {
    await planMove(as("red"), move, signal);
    await world.fill("m1", "data", "other");
    await assert.rejects(planMove(as("red"), move, signal), /does not own/);
  });

  it("is checked again by the node", async () => {
    const volumes = new Volumes(world.path("w1", "volumes"));
    function mountAs(team: string, source: string, owners = {}) {
      const mount = make("Mount", { type: MountType.VOLUME, source, target: "/data" });
      const guards = [{ key: mountKey(null, mount), isByMember: team !== "" }];
      const task = make("Task", { volumeAccess: { guards, team, teamId: team, owners } });
      return planMounts([mount], {
        task,
        volumes,
        scope: { Name: "data" },
        anonymousDir: "",
        contentAt: () => null,
      });
    }
    await mountAs("red", "data");
    await assert.rejects(mountAs("blue", "{{.Name}}"), /does not belong/);
    await mountAs("blue", "data", { data: "blue" });
    await assert.rejects(mountAs("red", "data", { data: "blue" }), /does not belong/);
    await Promise.all([
      mountAs("red", "new"),
      assert.rejects(mountAs("blue", "new"), /does not belong/),
    ]);
    world.setOptions("w1", "data", { type: "none", o: "bind", device: world.path("m1") });
    await assert.rejects(mountAs("", "data"), /directory or device/);
  });

  it("uploads and lists images only under the team's own names", async () => {
    const upload = make("NodeImage", { id: "sha256:aa" });
    const request = make("PushImageWork", { name: "shop:1", toOneNode: true });
    assert.throws(() => teamPush(teamOf("red"), request), { code: "denied" });
    const pushed = teamPush(teamOf("red"), { ...request, upload });
    assert.equal(pushed.name, "red.team.invalid/shop:1");
    assert.notEqual(pushed.upload?.id, upload.id);
    const images = [
      { ...upload, tags: [pushed.name, "other:1"] },
      { ...upload, id: "sha256:bb" },
    ];
    const list = async () => make("Inventory", { images });
    const found = await listTeamImages({ ...teamOf("red"), images: ["aa"] }, { list }, "", signal);
    assert.deepEqual(
      found.images.map(({ tags }) => tags),
      [["shop:1"]],
    );
  });
});

describe("a member's restore", () => {
  let world: BackupWorld;
  const archive = Buffer.concat([tarMember("rows", "0", Buffer.from("new")), END]);
  const request = (name: string, more = {}) => {
    const fields = { volume: { runtime: "docker", name }, node: "w1", ...more };
    return { kind: "restore", restore: make("UserVolumeWork", fields) } as const;
  };
  const fillAsRed = (name: string, more = {}, bytes = archive) =>
    world.ask(request(name, more), { team: teamOf("red") }, world.client(bytes));

  beforeEach(async () => {
    world = new BackupWorld();
    world.runtime = "docker";
    await world.addNodes("m1", "w1");
    await world.store.update((tx) => tx.create("team", teamOf("red")));
  });
  afterEach(() => world.close());

  it("creates a volume of the team, once", async () => {
    await fillAsRed("data");
    assert.deepEqual(world.rowsOn("w1"), { data: "new" });
    assert.deepEqual(
      [...world.store.view.volumeCopy.all()].map(({ teamId }) => teamId),
      ["red"],
    );
    await assert.rejects(fillAsRed("data", { overwrite: true }), { code: "denied" });
  });

  it("touches no volume of others, also not one that is unreported, elsewhere or yet to be created", async () => {
    await new Volumes(world.path("w1", "volumes")).create("unreported", {});
    await world.ask(request("elsewhere", { node: "m1" }), {}, world.client(archive));
    const mounts = [make("Mount", { type: MountType.VOLUME, source: "planned", target: "/d" })];
    const container = make("ContainerSpec", { image: "db", mounts });
    const task = make("TaskSpec", { runtime: "container", container });
    await world.store.update((tx) => tx.create("service", aService("db", { spec: { task } })));
    for (const name of ["unreported", "elsewhere", "planned", "new.skep-incoming"])
      await assert.rejects(fillAsRed(name), { code: "denied" }, name);
    assert.deepEqual(new Volumes(world.path("w1", "volumes")).names(), ["unreported"]);
  });

  it("leaves nothing behind if the archive has more than plain files", async () => {
    const device = Buffer.concat([tarMember("disk", "4", Buffer.alloc(0)), archive]);
    await assert.rejects(
      fillAsRed("data", {}, device),
      errorWith({ code: "invalid", mentions: ['"disk"', "device"] }),
    );
    assert.deepEqual(world.rowsOn("w1"), {});
    await fillAsRed("data");
  });
});
