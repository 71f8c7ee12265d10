/**
 * Writes the files that only a Docker Engine, a running proxy or a migration would cause into the directory that is its argument. make.sh runs
 * a copy in the release's checkout, so they are written by the release's code.
 */
import { copyFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import type Docker from "dockerode";
import { Journal } from "../../client/migrate/journal.ts";
import { assert } from "../../lib/assert.ts";
import { systemClock } from "../../lib/clock.ts";
import { encodeFrame, LOG_FRAMES } from "../../lib/frames.ts";
import { openLog } from "../../lib/log.ts";
import { failed, issued } from "../../manager/sites/renewal.ts";
import { codec, make } from "../../proto/codec.ts";
import { ImageRecords } from "../../worker/runtime/docker/images/image-records.ts";
import { LastOutput } from "../../worker/runtime/docker/last-output.ts";
import { serverCertificate } from "../fakes/certificates.ts";
import { placeSecret } from "./written-secret.ts";

const directory = process.argv[2];
assert(directory !== undefined, "a directory is given");
const log = openLog({ level: "debug" });

const images = new ImageRecords(join(directory, "images.json"), log);
images.pulled("sha256:aa", "nginx:1.27", 1_000);
images.built("sha256:bb", "shop_api:latest", 2_000);
images.tagged({ id: "sha256:bb", untilMs: 3_000, taggedAtMs: 1_500 });

const frames = [
  encodeFrame(LOG_FRAMES.stdout, Buffer.from("2026-12-30T10:00:00.000000000Z  starting\n")),
  encodeFrame(LOG_FRAMES.stderr, Buffer.from("2026-12-30T10:00:01.000000000Z  no database\n")),
];
const docker = {
  modem: {
    dial: (_: unknown, done: (error: null, stream: Readable) => void) =>
      done(null, Readable.from(frames)),
  },
} as unknown as Docker;
const output = new LastOutput(join(directory, "last-output"), { docker, clock: systemClock, log });
await output.keep("task", { id: "container", tty: false }, new AbortController().signal);

// The record of a site's certificate, as the store encodes it. Its renewal has an open order, and has failed once.
const [id, issuer] = ["shop.invalid", "https://acme.invalid/directory"];
const keyed = { ...(await serverCertificate(id)), issuer, renewalsDone: 0 };
const certified = issued(make("SiteCertificate", { id }), keyed, systemClock.now());
const order = make("CertificateOrder", { directory: issuer, key: keyed.key, url: `${issuer}/1` });
const renewing = failed({ ...certified, order }, "the server is busy", "", certified.renewAtMs);
writeFileSync(join(directory, "site-certificate"), codec("SiteCertificate").encode(renewing));
writeFileSync(join(directory, "site-certificate.json"), JSON.stringify(renewing));

const original = join(directory, "original");
writeFileSync(await placeSecret(join(directory, "written-secrets"), original), "installed = yes\n");
// The next task makes a volume of a changed copy. The link at the copy's former path is absolute, so it is not kept.
const copies = join(directory, "moved-secrets");
writeFileSync(await placeSecret(copies, original), "installed = twice\n");
await placeSecret(copies, original);
for (const path of [original, copies]) rmSync(path, { recursive: true });

const file = join(directory, "migration.json");
copyFileSync(join(import.meta.dirname, "migration-1/migration.json"), file);
using journal = new Journal(file);
const record = journal.read();
assert(record !== undefined, "the journal of format 1 opens");
await journal.write({ ...record, route: "restore-skep", phase: "finish" });
