import { EMPTY_LEDGER, type Ledger } from "../../manager/health/notices/tracker.ts";
import { replaceFile } from "../../lib/durable-file.ts";
import { messageOf } from "../../lib/errors.ts";
import { FIRST_FORMAT } from "../../lib/file-format.ts";
import type { Logger } from "../../lib/log.ts";
import { readJsonSync } from "../../lib/stored-json.ts";
import type { Keeper } from "./outbox.ts";

/** Ledgers by the id of their receiver. */
type Ledgers = Record<string, Ledger>;

const hasEntries = ({ open, queue }: Ledger): boolean => open.length + queue.length > 0;

/** The ledgers that cannot be in the store, because they are written without a quorum. The file contains no URL. */
export class LedgerFile {
  readonly #path: string;
  readonly #ledgers = new Map<string, Ledger>();
  #writing: Promise<unknown> = Promise.resolve();

  /** A damaged file counts as empty: it must not prevent notifications. */
  constructor(path: string, log: Logger) {
    this.#path = path;
    try {
      const { ledgers = {} } =
        readJsonSync<{ readonly ledgers?: Ledgers }>(path, { advice: "It starts over" }) ?? {};
      for (const [id, ledger] of Object.entries(ledgers))
        if (hasEntries(ledger)) this.#ledgers.set(id, ledger);
    } catch (error) {
      log.warn({ path, reason: messageOf(error) }, "the state of notifications cannot be read");
    }
  }

  /** Loads and saves one receiver's ledger. Delivery results are not recorded. */
  keeper(receiverId: string): Keeper {
    let written = this.#ledgers.get(receiverId) ?? EMPTY_LEDGER;
    return {
      ledger: written,
      save: async (ledger) => {
        if (ledger === written) return;
        if (hasEntries(ledger)) this.#ledgers.set(receiverId, ledger);
        else this.#ledgers.delete(receiverId);
        await this.#write();
        written = ledger;
      },
    };
  }

  #write(): Promise<void> {
    const text = JSON.stringify({
      version: FIRST_FORMAT,
      ledgers: Object.fromEntries(this.#ledgers),
    });
    const done = this.#writing.then(() => replaceFile(this.#path, `${text}\n`));
    this.#writing = done.catch(() => {}); // the next write only waits for its end
    return done;
  }
}
