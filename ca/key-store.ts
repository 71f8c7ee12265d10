import { createPrivateKey, X509Certificate } from "node:crypto";
import { mkdir, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../lib/clock.ts";
import {
  failedPrecondition,
  hasReason,
  isSwarmError,
  messageOf,
  type SwarmError,
  type ErrorReason,
} from "../lib/errors.ts";
import { SerialQueue } from "../lib/serial-queue.ts";
import type { TlsMaterial } from "../proto/node-tls.ts";
import { verifyChain } from "./chain.ts";
import { createCsr } from "./csr.ts";
import { parseIdentity } from "./identity.ts";
import { REJOIN } from "./removed-node.ts";
import { parseRoots } from "./root.ts";
import { isSealed, isSealedBy, sealKey, unsealKey } from "./sealed-key.ts";
import { replaceFile, syncPath, UNFINISHED_SUFFIX } from "../lib/durable-file.ts";

const ROOT_FILE = "swarm-root-ca.crt";
const CERTIFICATE_FILE = "swarm-node.crt";
const KEY_FILE = "swarm-node.key";
/** A new key whose certificate may not have been stored yet. */
const NEXT_KEY_FILE = "swarm-node.key.next";

const PUBLIC_MODE = 0o644;
const SECRET_MODE = 0o600;
const DIRECTORY_MODE = 0o700;

/** Maximum number of waiting calls. */
const CALLS_MAX = 64;

/** Key of `details` that marks an unusable certificate, as opposed to a failing disk. */
const TROUBLE = "certificate";

const DATE_REASONS: readonly ErrorReason[] = ["certificate-expired", "certificate-not-yet-valid"];

/** The error for a node whose certificate cannot be used: `what` describes the problem, and `next` the next step. */
export function unusableCertificate(
  what: string,
  reason: ErrorReason,
  { cause, next = REJOIN }: { readonly cause?: unknown; readonly next?: string } = {},
): SwarmError {
  const first = DATE_REASONS.includes(reason)
    ? "If the clock is wrong, set it: the node then starts by itself. Only if it is right: "
    : "";
  return failedPrecondition(`${what}. ${first}${next}`, {
    cause,
    details: { reason, [TROUBLE]: what },
  });
}

/** The reason of `error` if it says that the certificate is not valid by the machine's clock, which may be wrong. */
export function dateReasonOf(error: unknown): ErrorReason | undefined {
  return DATE_REASONS.find((reason) => hasReason(error, reason));
}

/** The problem with the node's certificate if `error` says that the node needs a new one; otherwise undefined. */
export function certificateTrouble(error: unknown): string | undefined {
  return isSwarmError(error, "failed-precondition") ? error.details[TROUBLE] : undefined;
}

async function readIfAny(path: string): Promise<string | null> {
  try {
    return await readFile(path, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    const next = `Give the user of this swarmd access to it, and start swarmd again. Or else: ${REJOIN}`;
    throw unusableCertificate(`cannot read ${path}: ${messageOf(error)}`, "file-unreadable", {
      cause: error,
      next,
    });
  }
}

async function isNodeKey(pem: string): Promise<boolean> {
  try {
    await createCsr(pem);
    return true;
  } catch {
    return false;
  }
}

export interface KeyStoreOptions {
  readonly stateDirectory: string;
  /** The unlock key that encrypts a locked manager's key. @default null: stored in clear */
  readonly unlockKey?: Uint8Array | null;
}

/**
 * Stores a node's certificate, key and trusted roots in `<state>/certificates/`, under swarm mode's file names.
 * Each file is replaced atomically. A crash between key and certificate leaves a pair that {@link load} completes.
 */
export class KeyStore {
  readonly #directory: string;
  readonly #clock: Pick<Clock, "now">;
  readonly #turns = new SerialQueue({ what: "uses of the node's key", max: CALLS_MAX });
  #unlockKey: Uint8Array | null;

  constructor(
    { stateDirectory, unlockKey = null }: KeyStoreOptions,
    { clock }: { readonly clock: Pick<Clock, "now"> },
  ) {
    this.#directory = join(stateDirectory, "certificates");
    this.#clock = clock;
    this.#unlockKey = unlockKey;
  }

  /** The unlock key that currently encrypts the node's key; null while that is stored in clear. */
  get unlockKey(): Uint8Array | null {
    return this.#unlockKey;
  }

  /**
   * Loads and checks what {@link save} stored; null when this node never had a certificate. Throws
   * `failed-precondition`, with the next step, when a file is missing or damaged, when the key is encrypted with
   * another unlock key, when key, certificate and roots do not belong together, and when the certificate is not
   * valid now, unless `outdated` is `accept` (a worker uses it to ask the managers for a new one).
   */
  load(outdated: "refuse" | "accept" = "refuse"): Promise<TlsMaterial | null> {
    return this.#turns.run(() => this.#load(outdated));
  }

  async #load(outdated: "refuse" | "accept"): Promise<TlsMaterial | null> {
    const [roots, certificate, key, nextKey] = await Promise.all(
      [ROOT_FILE, CERTIFICATE_FILE, KEY_FILE, NEXT_KEY_FILE].map((name) =>
        readIfAny(this.#path(name)),
      ),
    );
    if (!certificate) {
      // The key is renamed after the certificate is stored: if both are missing, the first save was not completed.
      if (!key) return null;
      throw unusableCertificate(`${this.#path(CERTIFICATE_FILE)} is missing`, "file-missing");
    }
    if (!roots) throw unusableCertificate(`${this.#path(ROOT_FILE)} is missing`, "file-missing");
    const leaf = this.#parseLeaf(certificate);
    // save() writes the next key, then the certificate, and then renames the key. So after a crash at any point, one of
    // the two files has the key of the stored certificate. The certificate decides which.
    const [nextOpen, open] = [nextKey, key].map((text) => text && unsealKey(text, this.#unlockKey));
    const usable = [nextOpen, open].find(
      (candidate) => candidate && this.#belongs(leaf, candidate),
    );
    if (!usable) {
      const path = this.#path(KEY_FILE);
      if (key && open === null)
        throw unusableCertificate(
          `${path} is sealed by another unlock key, or needs one`,
          "key-sealed",
          { next: `On another manager, swarm unlock-key shows the key. Without it: ${REJOIN}` },
        );
      throw unusableCertificate(
        key ? `${path} is not the key of ${CERTIFICATE_FILE}` : `${path} is missing`,
        key ? "key-mismatch" : "file-missing",
      );
    }
    this.#checkLeaf(leaf, certificate, roots, outdated);
    // This completes an interrupted save. It comes last, so that a load which fails changes no file.
    if (usable === nextOpen) await this.#rename(NEXT_KEY_FILE, KEY_FILE);
    return { roots, certificate, key: usable };
  }

  /**
   * The key for the next certificate, PKCS#8 in PEM. It is stored before any request is sent, and stays the same
   * until {@link save}. So the node has the key that the managers certified last, even if it never received their
   * answer.
   */
  nextKey(): Promise<string> {
    return this.#turns.run(async () => {
      const text = await readIfAny(this.#path(NEXT_KEY_FILE));
      const stored = text && unsealKey(text, this.#unlockKey);
      if (stored && (await isNodeKey(stored))) return stored;
      const { key } = await createCsr();
      await this.#writeKey(NEXT_KEY_FILE, key);
      return key;
    });
  }

  /** Stores everything durably. From then on {@link load} returns it, even after a crash. */
  save({ roots, certificate, key }: TlsMaterial): Promise<void> {
    return this.#turns.run(async () => {
      await mkdir(this.#directory, { recursive: true, mode: DIRECTORY_MODE });
      await this.#write(ROOT_FILE, roots, PUBLIC_MODE);
      await this.#writeKey(NEXT_KEY_FILE, key);
      await this.#write(CERTIFICATE_FILE, certificate, PUBLIC_MODE);
      await this.#rename(NEXT_KEY_FILE, KEY_FILE);
    });
  }

  /**
   * Encrypts the key with another unlock key, or stores it in clear with null. Durable when the promise resolves.
   * Returns true if the current key was stored in clear and is now encrypted: it may have been read from the disk,
   * so it should be replaced.
   */
  lock(unlockKey: Uint8Array | null): Promise<boolean> {
    return this.#turns.run(async () => {
      const before = this.#unlockKey;
      this.#unlockKey = unlockKey;
      const text = await readIfAny(this.#path(KEY_FILE));
      if (text === null || isSealedBy(text, unlockKey)) return false;
      // The key of a pending renewal is needed only once it is saved, and files of interrupted writes are not
      // needed at all.
      const unfinished = [NEXT_KEY_FILE, KEY_FILE].map((name) => name + UNFINISHED_SUFFIX);
      for (const name of [NEXT_KEY_FILE, ...unfinished])
        await rm(this.#path(name), { force: true });
      const key = unsealKey(text, before);
      if (key !== null) await this.#writeKey(KEY_FILE, key);
      return !isSealed(text);
    });
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }

  #parseLeaf(certificate: string): X509Certificate {
    try {
      return new X509Certificate(certificate);
    } catch (error) {
      throw unusableCertificate(`${this.#path(CERTIFICATE_FILE)} is damaged`, "file-unreadable", {
        cause: error,
      });
    }
  }

  #belongs(leaf: X509Certificate, key: string): boolean {
    try {
      return leaf.checkPrivateKey(createPrivateKey(key));
    } catch {
      // An unreadable key is treated like one that does not match: load() reports which file is unusable.
      return false;
    }
  }

  #checkLeaf(
    leaf: X509Certificate,
    chain: string,
    roots: string,
    outdated: "refuse" | "accept",
  ): void {
    const path = this.#path(CERTIFICATE_FILE);
    try {
      verifyChain(chain, parseRoots(roots));
      parseIdentity(leaf.raw);
    } catch (error) {
      throw unusableCertificate(
        `${path} cannot be used with ${ROOT_FILE}: ${messageOf(error)}`,
        "certificate-untrusted",
        { cause: error },
      );
    }
    if (outdated === "accept") return;
    const now = this.#clock.now();
    const clock = `this machine's clock says ${new Date(now).toUTCString()}`;
    if (now < Date.parse(leaf.validFrom))
      throw unusableCertificate(
        `${clock}, but ${path} is valid only from ${leaf.validFrom} on`,
        "certificate-not-yet-valid",
      );
    if (now > Date.parse(leaf.validTo))
      throw unusableCertificate(
        `${clock}, and ${path} expired at ${leaf.validTo}`,
        "certificate-expired",
      );
  }

  #writeKey(name: string, key: string): Promise<void> {
    return this.#write(name, sealKey(key, this.#unlockKey), SECRET_MODE);
  }

  #write(name: string, text: string, mode: number): Promise<void> {
    return replaceFile(this.#path(name), text, mode);
  }

  async #rename(from: string, to: string): Promise<void> {
    await rename(this.#path(from), this.#path(to));
    await syncPath(this.#directory);
  }
}
