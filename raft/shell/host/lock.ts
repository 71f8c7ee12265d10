import type { Random } from "../../../lib/random.ts";
import type { HostPort } from "../driver/port.ts";
import { DataCipher, type DataKey } from "../keys/data-cipher.ts";
import { nextKey, openKeyring, saveKeyring } from "../keys/keyring.ts";
import { sameBytes } from "../log/binary.ts";

export interface LockOptions {
  readonly stateDir: string;
  /** The current key-encryption key; null = not locked. */
  readonly kek: Uint8Array | null;
}

export interface LockModules {
  readonly random: Random;
  readonly port: HostPort;
}

/** Manages the keys of a running member's state directory. */
export class Lock {
  /** Encrypts the host's writes. */
  readonly cipher: DataCipher;
  readonly #stateDir: string;
  readonly #modules: LockModules;
  #kek: Uint8Array | null;

  /** Opens the keyring. Throws the errors of {@link openKeyring}. */
  constructor({ stateDir, kek }: LockOptions, modules: LockModules) {
    const { keys, locked } = openKeyring(stateDir, kek, modules.random);
    this.#stateDir = stateDir;
    this.#modules = modules;
    this.#kek = locked ? kek : null;
    this.cipher = new DataCipher(keys, modules.random);
  }

  /** See `RaftNode.setLock`. */
  set(kek: Uint8Array | null): void {
    const before = this.#kek;
    if (before === kek || (before && kek && sameBytes(before, kek))) return;
    const { random } = this.#modules;
    const { keys: present } = openKeyring(this.#stateDir, before, random);
    // The old data key was on the disk in clear, so it must not protect further writes.
    const fresh = before === null;
    const keys = fresh ? [...present, nextKey(present, random)] : present;
    saveKeyring(this.#stateDir, keys, kek, random);
    this.#kek = kek;
    if (fresh) this.#use(keys);
  }

  #use(keys: readonly DataKey[]): void {
    this.cipher.use(keys);
    this.#modules.port.post({ kind: "keys", keys });
    // Data encrypted with older keys disappears with the log entries before the next snapshot.
    this.#modules.port.post({ kind: "snapshot" });
  }
}
