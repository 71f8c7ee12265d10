import assert from "node:assert/strict";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { createReadStream } from "node:fs";
import { copyFile, cp, mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import type Docker from "dockerode";
import { digestOf } from "../../api/access/tokens.ts";
import { checkServerCertificate } from "../../ca/server-certificate.ts";
import { currentContext, readContext } from "../../cli/contexts/saved-context.ts";
import { Journal } from "../../client/migrate/journal.ts";
import { systemClock } from "../../lib/clock.ts";
import { silentLog } from "../../lib/log.ts";
import { parseBackupId } from "../../contract/backup-id.ts";
import { imageVolumeAt } from "../../contract/image-volume-at.ts";
import { unsealed } from "../../contract/sealed-stream.ts";
import { verified, verifyArchive } from "../../contract/volume-archive/archive.ts";
import { dueAt } from "../../manager/sites/renewal.ts";
import { earlierDirectoryUse } from "../../model/data/directory-use.ts";
import { filledMark } from "../../model/data/image-volumes.ts";
import { isOpen } from "../../model/handover.ts";
import { codec, make } from "../../proto/codec.ts";
import type {
  AccessToken,
  Directory,
  DrillStatus,
  SiteCertificate,
  StoreObject,
} from "../../proto/generated.ts";
import { ImageRecords } from "../../worker/runtime/docker/images/image-records.ts";
import { LastOutput } from "../../worker/runtime/docker/last-output.ts";
import { Volumes } from "../../worker/runtime/process/volumes.ts";
import { inPieces } from "../fakes/tar.ts";
import { differences } from "./differences.ts";
import { factsOf, goldenFile } from "./open-golden.ts";
import { placeSecret } from "./written-secret.ts";

interface Facts {
  readonly manager: { readonly objects: { readonly accessToken: readonly AccessToken[] } };
}

for (const release of ["0.4.0", "0.5.0", "0.6.0", "0.7.0"] as const)
  describe(`the files of release ${release} outside its state directories`, () => {
    const file = (name: string): string => goldenFile(`files/${name}`, release);
    const textOf = async (path: string): Promise<string> => (await readFile(path, "utf8")).trim();

    for (const name of ["volume.tar", "volume.tar.sealed"])
      it(`${name} is an archive whose manifest fits its files`, async () => {
        const passphrase = (): Promise<string> => textOf(goldenFile("passphrase", release));
        const mustBeSealed = name.endsWith(".sealed");
        const archive = await buffer(
          unsealed(createReadStream(file(name)), passphrase, { mustBeSealed }),
        );
        const manifest = await verifyArchive(inPieces(archive));
        assert.deepEqual([manifest?.volume, manifest?.entries], ["archive", 2]);
        assert.match(
          (await buffer(verified(inPieces(archive)))).toString("latin1"),
          /\.\/rows\0[^]*\0row\n\0/,
        );
      });

    it("a login is the current context, with its team and the paths of its credentials", () => {
      assert.equal(currentContext(file("config")), "office");
      const { host, login, certificates } = readContext(file("config"), "office");
      assert.equal(host, "tcp://127.0.0.1:2376");
      assert.deepEqual(login, { dockerContexts: ["office-pay"], team: "pay" });
      assert.match(JSON.stringify(certificates), /logins\/office\/ca\.pem.*logins\/office\/token/);
    });

    for (const [name, state] of [
      ["token", "manager-stopped"],
      ["config/logins/office/token", "manager-leaderless"],
    ] as const)
      it(`${name} still matches what its swarm has stored`, async () => {
        const { manager } = (await factsOf(state, release)) as Facts;
        const digest = digestOf("token", await textOf(file(name)));
        assert.ok(JSON.stringify(manager.objects.accessToken).includes(`"${digest}"`));
      });

    it("images.json tells built images from pulled ones, and the node's own tags from a user's", () => {
      const records = new ImageRecords(file("images.json"), silentLog);
      assert.deepEqual(records.all(), [
        { id: "sha256:aa", references: ["nginx:1.27"], usedAtMs: 1_000 },
        { id: "sha256:bb", references: ["shop_api:latest"], usedAtMs: 2_000, isBuilt: true },
      ]);
      assert.equal(records.taggedAtMs("sha256:bb", 2_500), 1_500);
    });

    it("the last output of a failed task is its log", async () => {
      const modules = { docker: {} as Docker, clock: systemClock, log: silentLog };
      const read = {
        follow: false,
        tail: null,
        sinceMs: 0,
        stdout: true,
        stderr: true,
        endedAtMs: 1,
      };
      const lines: string[] = [];
      for await (const line of new LastOutput(file("last-output"), modules).read("task", read))
        lines.push(`${line.timestamp} ${line.stream} ${Buffer.from(line.data).toString()}`);
      assert.deepEqual(lines, [
        "2026-12-30T10:00:00.000000000Z stdout starting",
        "2026-12-30T10:00:01.000000000Z stderr no database",
      ]);
    });

    it("the journal of a migration in format 2 opens whole", async () => {
      const directory = await mkdtemp(join(tmpdir(), "skep-golden-"));
      try {
        using journal = new Journal(join(directory, "migration.json"));
        await copyFile(file("migration.json"), journal.path);
        const written: unknown = JSON.parse(await textOf(journal.path));
        assert.deepEqual({ version: 2, ...journal.read() }, written);
      } finally {
        await rm(directory, { recursive: true });
      }
    });
  });

describe("the records that need containers", () => {
  for (const release of ["0.5.0", "0.6.0", "0.7.0"] as const)
    it(`a site's certificate of ${release} keeps its key, its open order and its back-off`, async () => {
      const written = (await factsOf("files/site-certificate", release)) as SiteCertificate;
      const bytes = await readFile(goldenFile("files/site-certificate", release));
      const found = codec("SiteCertificate").decode(bytes);
      const order = make("CertificateOrder", { ...written.order });
      assert.deepEqual(found, make("SiteCertificate", { ...written, order }));
      checkServerCertificate(found.chain, found.key, [found.id]);
      const proxy = { ...make("Proxy"), spec: make("ProxySpec", { acmeDirectory: found.issuer }) };
      assert.equal(dueAt(found, proxy, found.failedAtMs), written.retryAtMs);
    });

  it("a service of 0.5.0 keeps the results of its drills", async () => {
    const written = (await factsOf("files/drilled-service", "0.5.0")) as DrillStatus;
    const bytes = await readFile(goldenFile("files/drilled-service", "0.5.0"));
    const { drillStatus } = codec("Service").decode(bytes);
    const failure = make("DrillFailure", { ...written.failure });
    assert.deepEqual(drillStatus, make("DrillStatus", { ...written, failure }));
  });
});

for (const release of ["0.6.0", "0.7.0"] as const)
  describe(`the records that the controllers of ${release} have written`, () => {
    let written: readonly { readonly bytes: string; readonly read: object }[];
    let found: readonly StoreObject[];

    before(async () => {
      written = (await factsOf("files/records", release)) as typeof written;
      found = written.map(({ bytes }) => codec("StoreObject").decode(Buffer.from(bytes, "base64")));
    });

    it("open whole", () => {
      const facts = written.map(({ read }) => read);
      assert.deepEqual(differences(found, facts), []);
    });

    it("have a site's certificate that the swarm's own CA has signed, and that is not due yet", () => {
      const [first, second] = found;
      assert.ok(first?.object === "proxy" && second?.object === "siteCertificate");
      const [{ proxy }, { siteCertificate }] = [first, second];
      const { chain, key, issuedAtMs, renewAtMs } = siteCertificate;
      const authority = new X509Certificate(proxy.caCertificate);
      assert.ok(checkServerCertificate(chain, key, ["shop.invalid"]).verify(authority.publicKey));
      assert.ok(authority.checkPrivateKey(createPrivateKey(proxy.caKey)));
      assert.ok(proxy.spec);
      assert.equal(
        dueAt(siteCertificate, { ...proxy, spec: proxy.spec }, issuedAtMs[0]!),
        renewAtMs,
      );
    });

    it("name the nodes that keep an image", () => {
      const record = found.find((one) => one.object === "keptImage");
      assert.deepEqual(
        [record?.keptImage.imageId, record?.keptImage.nodeIds],
        [`sha256:${"1".repeat(64)}`, ["a", "b"]],
      );
    });

    it("have an open hand-over of a site and a port", () => {
      const { id, passages = [] } = found.find((one) => one.object === "handover")?.handover ?? {};
      assert.deepEqual(
        passages.map((one) => [id, one.entrance, one.receiverId, isOpen(one)]),
        [
          ["blog_old", "site", "blog_new", true],
          ["blog_old", "port", "blog_new", true],
        ],
      );
    });

    it("have a drill that has passed, and one that has failed", () => {
      const drills = found.find((one) => one.object === "service")?.service.drillStatus;
      assert.deepEqual(
        [drills?.passedSets.length, drills?.failedSets, drills?.failure?.output],
        [1, [drills?.failure?.set], "no rows"],
      );
    });

    if (release === "0.6.0") return;

    it("name a damaged copy of a set", () => {
      const damage = found.find((one) => one.object === "service")?.service.backupDamage;
      const [copy, ...others] = damage?.copies ?? [];
      assert.ok(copy && others.length === 0);
      assert.equal(parseBackupId(copy.backupId)?.service, "db");
      assert.equal(copy.text, `${copy.backupId} on ${copy.nodeId}: its checksum differs`);
    });

    it("have an image volume under the name that its next task asks for, and the directory that it covers", () => {
      const name = imageVolumeAt("forum.1", "", "/forum/db");
      const task = found.find((one) => one.object === "task")?.task;
      const copy = found.find((one) => one.object === "volumeCopy")?.volumeCopy;
      assert.ok(task);
      assert.deepEqual(task.recordedImageVolumes, [name, filledMark(name)]);
      assert.deepEqual([copy?.name, copy?.claims.map(({ service }) => service)], [name, ["forum"]]);
      const directories = found.flatMap((one) => (one.object === "directory" ? one.directory : []));
      const directory = (id: string): Directory | undefined =>
        directories.find((one) => one.id === id);
      assert.deepEqual(earlierDirectoryUse(task, "forum.1", { directory }), {
        targets: ["/forum"],
        imageVolumes: [name],
      });
    });
  });

for (const release of ["0.6.0", "0.7.0"] as const)
  describe(`a secret that a container has written to under ${release}`, () => {
    it("is what the service's next task gets", async () => {
      const directory = await mkdtemp(join(tmpdir(), "skep-golden-"));
      try {
        const copies = join(directory, "copies");
        await cp(goldenFile("files/written-secrets", release), copies, { recursive: true });
        const copy = await placeSecret(copies, join(directory, "secret"));
        assert.equal(await readFile(copy, "utf8"), "installed = yes\n");
      } finally {
        await rm(directory, { recursive: true });
      }
    });

    if (release !== "0.6.0")
      it("is what the next task gets from its volume, which keeps its labels", async () => {
        const directory = await mkdtemp(join(tmpdir(), "skep-golden-"));
        try {
          const volumes = join(directory, "file-volumes");
          await cp(goldenFile("files/file-volumes", release), volumes, { recursive: true });
          const file = await placeSecret(join(directory, "copies"), join(directory, "secret"));
          assert.equal(await readFile(file, "utf8"), "installed = twice\n");
          assert.deepEqual(
            (await new Volumes(volumes).list("")).map(({ name, labels }) => [name, labels]),
            [["shop_app-ini.skep-file", { "com.docker.stack.namespace": "shop" }]],
          );
        } finally {
          await rm(directory, { recursive: true });
        }
      });
  });
