/**
 * Reads everything in a state directory or a backup with the code of the checkout that contains this file: make.sh runs a copy
 * in the release's checkout. Run as a program it prints the result as JSON.
 */
import { X509Certificate } from "node:crypto";
import { createReadStream, existsSync, globSync } from "node:fs";
import { readdir, readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { KeyStore } from "../../ca/key-store.ts";
import { parseUnlockKey } from "../../contract/unlock-key.ts";
import { systemClock } from "../../lib/clock.ts";
import { openLog } from "../../lib/log.ts";
import { systemRandom } from "../../lib/random.ts";
import { unsealed } from "../../contract/sealed-stream.ts";
import { verifyArchive } from "../../contract/volume-archive/archive.ts";
import { decodeBackup } from "../../manager/state-backup/backup-file.ts";
import { ChangeRecord } from "../../manager/changes/change-record.ts";
import { KINDS } from "../../manager/store/schema.ts";
import { Store } from "../../manager/store/store.ts";
import type { StoreView } from "../../manager/store/tables.ts";
import { NotificationLogFile } from "../../node/notify/log-file.ts";
import { NOTIFICATIONS_FILE, StateDir } from "../../node/state-dir.ts";
import { make } from "../../proto/codec.ts";
import { openStateDirectory } from "../../raft/shell/offline/state-directory.ts";
import { LevelLogStore } from "../../raft/shell/log/level-log-store.ts";
import { marksFile } from "../../raft/shell/marks-file.ts";
import { FileSnapshotStore } from "../../raft/shell/snapshots/file-snapshot-store.ts";
import { openTaskStore } from "../../worker/agent/task-store.ts";
import { BackupFiles } from "../../worker/data/backup-files.ts";
import { generationsOf } from "../../worker/data/generation.ts";
import { MapsFile } from "../../worker/network/maps-file.ts";
import { openKey, publicKeyOf } from "../../worker/network/kernel/tunnel/key-file.ts";
import { readRecord } from "../../worker/runtime/process/process-record.ts";

const log = openLog({ level: "warn" });

/** Bytes as base64, everything else as in JSON. */
function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString("base64");
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, plain(inner)]));
}

/** The store as a manager has it after its start: the last snapshot with the committed entries after it. */
export async function readStore(directory: string, kek: Uint8Array | null): Promise<Store> {
  const { cipher } = openStateDirectory(directory, kek);
  const entries = await LevelLogStore.open({ directory, cipher });
  try {
    const store = new Store({ clock: systemClock, random: systemRandom });
    const { index, term } = entries.snapshot;
    const snapshots = await FileSnapshotStore.open(join(directory, "snapshots"), cipher);
    if (index > 0) await store.restore(index, snapshots.read({ index, term }, 0));
    for (let next = index + 1; next <= entries.hardState.commit; next++) {
      const [entry] = (await entries.read(next, next + 1, 1)) ?? [];
      if (!entry) throw new Error(`entry ${next} is missing`);
      store.apply([{ ...entry, data: entry.type === "normal" ? entry.data : new Uint8Array() }]);
    }
    return store;
  } finally {
    await entries.close();
  }
}

function objectsOf(view: StoreView): object {
  return Object.fromEntries(KINDS.map((kind) => [kind, [...view[kind].all()]]));
}

async function readManager(stateDir: string, kek: Uint8Array | null): Promise<object> {
  const directory = join(stateDir, "raft");
  const { identity } = openStateDirectory(directory, kek);
  const { view, version } = await readStore(directory, kek);
  const file = new NotificationLogFile(join(stateDir, NOTIFICATIONS_FILE), log);
  const notifications = [...view.receiver.all()].map(({ id }) => file.logStore(id).notificationLog);
  const marks = [...marksFile(directory, log).load()];
  return { identity, version, objects: objectsOf(view), notifications, marks };
}

async function passphraseIn(directory: string): Promise<string> {
  return (await readFile(join(directory, "passphrase"), "utf8")).trim();
}

/** The scheduled backups of volumes that the node keeps, each verified against its index and its manifest. */
async function readVolumeBackups(stateDir: string): Promise<readonly object[]> {
  const files = new BackupFiles({ stateDir }, { clock: systemClock, random: systemRandom });
  const backups = (await files.list("")).toSorted((a, b) => (a.id < b.id ? -1 : 1));
  const archiveOf = (id: string): AsyncIterable<Uint8Array> =>
    unsealed(files.read(id, new AbortController().signal), () => passphraseIn(stateDir), {
      mustBeSealed: false,
    });
  return Promise.all(
    backups.map(async (one) => ({ ...one, manifest: await verifyArchive(archiveOf(one.id)) })),
  );
}

/** The nightly backups of the state, also of former swarms. Only the cluster is listed in full, to keep the result small. */
async function readStateBackups(stateDir: string): Promise<readonly object[]> {
  const unlockKey = async (): Promise<string> =>
    (await readFile(join(stateDir, "unlock-key"), "utf8")).trim();
  const found: object[] = [];
  for (const name of globSync("{,former-}state-backups/*.backup", { cwd: stateDir }).toSorted()) {
    const mustBeSealed = name.includes(".key-");
    const chunks = unsealed(createReadStream(join(stateDir, name)), unlockKey, { mustBeSealed });
    const { origin, tables } = await decodeBackup(chunks, systemClock);
    const { view, changeHash } = tables;
    const counts = Object.fromEntries(KINDS.map((kind) => [kind, view[kind].size]));
    found.push({ name, origin, changeHash, counts, cluster: [...view.cluster.all()] });
  }
  return found;
}

/** Null if the node has no key. */
async function readWireGuardKey(stateDir: string): Promise<object | null> {
  const file = join(stateDir, "worker/wireguard/key.json");
  if (!existsSync(file)) return null;
  const key = await openKey(file, { random: systemRandom, log });
  return { ...key, publicKey: publicKeyOf(key) };
}

/** The notes beside the volumes of processes: the volume, the replica that has started on it, and when. */
async function readGenerations(stateDir: string): Promise<readonly object[]> {
  const volumes = join(stateDir, "runtime/processes/volumes");
  const found: object[] = [];
  for (const name of existsSync(volumes) ? (await readdir(volumes)).toSorted() : []) {
    const notes = await generationsOf(join(volumes, name, "data"));
    for (const replica of Object.keys(notes).toSorted())
      found.push([name, replica, notes[replica]]);
  }
  return found;
}

/** The record of changes, and the proof that its lines are linked; null if there is none. */
async function readChanges(directory: string): Promise<object | null> {
  if (!existsSync(directory)) return null;
  const record = await ChangeRecord.open({ directory }, { clock: systemClock, log });
  try {
    return {
      list: await record.list(make("ListChangesRequest", {})),
      proof: await record.verify(),
    };
  } finally {
    await record.close();
  }
}

/** The node's saved membership, and its certificate as of the day when it was issued. */
async function readMembership(directory: string, unlockKey: Uint8Array | null): Promise<object> {
  const state = await StateDir.open(directory);
  const saved = await state.load();
  await state.close();
  const certificate = await readFile(join(directory, "certificates/swarm-node.crt"));
  const issued = Date.parse(new X509Certificate(certificate).validFrom);
  const keys = new KeyStore(
    { stateDirectory: directory, unlockKey },
    { clock: { now: () => issued } },
  );
  return { saved, material: await keys.load() };
}

/** The content of the state directory `directory` in plain values. Opening a state changes files: pass a copy. */
export async function readState(directory: string): Promise<object> {
  const keyFile = join(directory, "unlock-key");
  const unlockKey = existsSync(keyFile)
    ? (parseUnlockKey((await readFile(keyFile, "utf8")).trim()) ?? null)
    : null;
  const membership = await readMembership(directory, unlockKey);
  const isManager = existsSync(join(directory, "raft"));
  const manager = isManager ? await readManager(directory, unlockKey) : null;
  const tasks = await openTaskStore(join(directory, "worker/tasks"), log);
  const { assigned } = await tasks.load();
  await tasks.close();
  const records = join(directory, "runtime/processes/records");
  const names = existsSync(records) ? (await readdir(records)).toSorted() : [];
  const processes = names.map((name) => readRecord(join(records, name)));
  const changes = await readChanges(join(directory, "changes"));
  const networks = (await new MapsFile(join(directory, "worker/networks"), log).load()) ?? null;
  const backups = await readVolumeBackups(directory);
  const state = { membership, manager, tasks: assigned, processes, changes, networks, backups };
  return plain({
    ...state,
    generations: await readGenerations(directory),
    stateBackups: await readStateBackups(directory),
    wireguard: await readWireGuardKey(directory),
  }) as object;
}

/** The content of a backup in plain values. The passphrase of an encrypted one is in the file `passphrase` beside it. */
export async function readBackup(file: string): Promise<object> {
  const passphrase = (): Promise<string> => passphraseIn(dirname(file));
  const chunks = unsealed(createReadStream(file), passphrase, { mustBeSealed: false });
  const { origin, tables } = await decodeBackup(chunks, systemClock);
  return plain({
    origin,
    changeHash: tables.changeHash,
    objects: objectsOf(tables.view),
  }) as object;
}

const [, program = "", path = ""] = process.argv;
if (import.meta.url === pathToFileURL(program).href)
  process.stdout.write(
    JSON.stringify(await (path.endsWith(".backup") ? readBackup : readState)(path)),
  );
