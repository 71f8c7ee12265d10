import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { VolumeBackup } from "../../contract/api/data-types.ts";
import type { Clock } from "../../lib/clock.ts";
import type { SwarmdOptions } from "../../node/options.ts";
import type { Swarmd } from "../../node/swarmd.ts";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { runSwarm, words } from "../cli/harness.ts";
import { eventually } from "../fakes/eventually.ts";
import { openLocalSwarmd } from "../fakes/local-swarmd.ts";
import { OWN_ADDRESS_FLAGS } from "../fakes/loopback.ts";
import { skipWhere } from "../skip-where.ts";
import { goldenFile, unpackGolden } from "./open-golden.ts";
import { clockAfter, move, objectsOf } from "./resume.ts";

/** Its service has written the row `first`, then `second`, each before a backup, and at last `unsaved`. See make.sh. */
for (const release of ["0.5.0", "0.6.0", "0.7.0"] as const)
  describe(`a project of the release ${release}`, function () {
    this.timeout(240_000);
    const { signal } = new AbortController();
    const compose = goldenFile("files/wiki/compose.yaml", release);
    const motd = goldenFile("files/wiki/motd.txt", release);
    let directory: string;
    let repository: string;
    let clock: Clock;
    let swarmd: Swarmd | undefined;

    async function swarm(line: string): Promise<string> {
      const files = {
        password: fs.readFileSync(goldenFile("files/repository-password", release)),
        passphrase: fs.readFileSync(goldenFile("passphrase", release)),
        env: `RESTIC_CACHE_DIR=${join(directory, "cache")}`,
        [compose]: fs.readFileSync(compose),
        [motd]: fs.readFileSync(motd),
      };
      const world = {
        files,
        clock,
        env: { EDITION: "second" },
        socket: join(directory, "swarm.sock"),
      };
      const { status, out, err } = await runSwarm(words(line), undefined, world);
      assert.equal(status, 0, `${line}\n${out}${err}`);
      return out;
    }

    async function open(
      options: Partial<SwarmdOptions> = { hostname: "project" },
    ): Promise<Swarmd> {
      swarmd = await openLocalSwarmd(directory, options, { clock });
      await swarmd.node.resume(signal);
      return swarmd;
    }

    const access = (): string => `${repository} --password-file password --env-file env`;
    const backups = async (): Promise<readonly VolumeBackup[]> =>
      JSON.parse(await swarm("backup ls -o json")) as VolumeBackup[];
    const sets = async (): Promise<readonly string[]> =>
      [...new Set((await backups()).map(({ Set = "" }) => Set))].toSorted();

    /** The lines of these files in the service's replica, once it runs. */
    async function linesIn(service: string, files: string): Promise<string> {
      await eventually("it runs", async () =>
        /^Running Running/m.test(
          await swarm(`service ps --format '{{.DesiredState}} {{.CurrentState}}' ${service}`),
        ),
      );
      // The stored task counts as running until the node has reported that its process is gone.
      await eventually("it answers", () =>
        swarm(`service exec ${service} true`).then(
          () => true,
          () => false,
        ),
      );
      return (await swarm(`service exec ${service} cat ${files}`)).trim().replaceAll("\n", " ");
    }

    /** The replica sees these rows in each of its volumes, and the file that incremental sets share. */
    async function assertRows(rows: string): Promise<void> {
      assert.equal(await linesIn("wiki_db", "/mnt/rows /media/rows"), `${rows} ${rows}`);
      if (release !== "0.5.0") assert.equal(await linesIn("wiki_db", "/mnt/same"), "same");
    }

    before(function () {
      // Only root can mount volumes for processes.
      skipWhere(this, sandboxRefusal());
    });

    beforeEach(async () => {
      clock = clockAfter(await objectsOf("manager-project", release));
      repository = await unpackGolden("files/repository", release);
    });

    afterEach(async () => {
      try {
        await swarmd?.node.leave(true, signal);
      } finally {
        await swarmd?.stop();
        for (const one of [directory, repository]) fs.rmSync(one, { recursive: true });
      }
    });

    it("goes on from its node's state: it is unchanged by swarm up, rolls back, and restores a set", async () => {
      directory = await unpackGolden("manager-project", release);
      await move(directory);
      const { node } = await open();
      await eventually("it leads", () => node.member?.manager?.isLeading);
      await assertRows("first second unsaved");

      assert.equal(await swarm("config ls -q --filter label=skep.stack-files"), "");
      assert.equal(await swarm("stack cat wiki"), fs.readFileSync(compose, "utf8"));
      const spec = (): Promise<string> =>
        swarm("service inspect --format '{{json .Spec}}' wiki_db");
      const before = await spec();
      await swarm(`up --no-wait --resolve-image never -f ${compose}`);
      assert.equal(await spec(), before);
      await eventually("its release is done", async () =>
        /^wiki +\d+ +\d+ \(done\)$/m.test(await swarm("stack ls")),
      );
      await swarm("stack rollback wiki");
      assert.match(await spec(), /EDITION=first/);

      const [first, ...later] = await sets();
      assert.equal(later.length, 1);
      await swarm(`backup restore --set ${first} wiki_db`);
      await assertRows("first");
    });

    it("comes back from its off-site repository, which keeps its sets and takes new ones", async () => {
      directory = fs.mkdtempSync(join(tmpdir(), "skep-golden-"));
      await open();
      await swarm(`backup offsite restore ${access()} ${OWN_ADDRESS_FLAGS.join(" ")}`);
      await assertRows("first second");

      assert.equal(await swarm("stack cat wiki"), fs.readFileSync(compose, "utf8"));
      const inherited = await sets();
      assert.equal(inherited.length, 2);
      await swarm("backup create wiki_db");
      await swarm("backup offsite copy");
      assert.equal((await swarm("backup ls wiki_wal")).match(/off-site/g)?.length, 3);
      await swarm(`backup restore --set ${inherited[0]} wiki_db`);
      await assertRows("first");
    });

    if (release !== "0.5.0")
      describe("with an encrypted set", () => {
        beforeEach(async () => {
          clock = clockAfter(await objectsOf("manager-sealed", release));
          fs.rmSync(repository, { recursive: true });
          repository = await unpackGolden("files/sealed-repository", release);
        });

        it("restores it from its node", async () => {
          directory = await unpackGolden("manager-sealed", release);
          await move(directory);
          const { node } = await open({ hostname: "sealed" });
          await eventually("it leads", () => node.member?.manager?.isLeading);
          assert.equal(await linesIn("vault", "/mnt/rows"), "confidential unsaved");
          await swarm("backup restore --passphrase-file passphrase vault");
          assert.equal(await linesIn("vault", "/mnt/rows"), "confidential");
        });

        if (release !== "0.6.0")
          it("undoes the restore that the release has made", async () => {
            directory = await unpackGolden("manager-sealed", release);
            await move(directory);
            const { node } = await open({ hostname: "sealed" });
            await eventually("it leads", () => node.member?.manager?.isLeading);
            assert.equal(await linesIn("vault", "/mnt/rows"), "confidential unsaved");
            await swarm("backup restore --undo vault");
            assert.equal(await linesIn("vault", "/mnt/rows"), "confidential replaced");
          });

        it("restores it from its off-site repository, which needs only its own password", async () => {
          directory = fs.mkdtempSync(join(tmpdir(), "skep-golden-"));
          await open({ hostname: "sealed" });
          await swarm(`backup offsite restore ${access()} ${OWN_ADDRESS_FLAGS.join(" ")}`);
          assert.equal(await linesIn("vault", "/mnt/rows"), "confidential");
        });
      });
  });
