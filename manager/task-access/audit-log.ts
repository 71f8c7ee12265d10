import { unavailable } from "../../lib/errors.ts";
import { RotatedFile } from "../../lib/rotated-file.ts";
import { SerialQueue } from "../../lib/serial-queue.ts";

/** @default of {@link AuditLogOptions.fileBytesMax} */
const FILE_BYTES_MAX = 4 << 20;
/** Number of rotated files to keep. Older ones are deleted. */
const OLD_FILES_MAX = 4;
const WAITING_ENTRIES_MAX = 1024;
const COMMAND_CHARS_MAX = 1024;

/** One line of the audit log. Never contains transferred data or values of environment variables. */
export interface AuditEntry {
  /** RFC 3339. */
  readonly time: string;
  /** Id of the session, the same for its begin and its end. */
  readonly id: string;
  readonly event: "begin" | "end";
  /** The kind of access to a task, or the command on volumes, images or backups. */
  readonly action: string;
  /** Node id of the manager that received the request, as proven by its certificate. */
  readonly manager: string;
  /** The person who made the request, named as in the swarm's log of who changed what. */
  readonly client: string;
  readonly tasks: readonly string[];
  readonly services: readonly string[];
  readonly node: string;
  /** The image, volume or service of a request that the leader serves itself. */
  readonly subject?: string;
  /** What the caller of a run has chosen in its spec: the image, and the sources of the mounts. */
  readonly image?: string;
  readonly mounts?: readonly string[];
  /** The command of an exec, cut at 1,024 characters. */
  readonly command?: string;
  /** Names of the environment variables added for the command. */
  readonly env?: readonly string[];
  readonly user?: string;
  readonly port?: number;
  /** Exit code of an exec that ended by itself. */
  readonly exitCode?: number;
  /** Why the session failed; absent if it ended normally. */
  readonly error?: string;
}

export interface AuditLogOptions {
  /** The current file. Rotated ones are kept next to it. */
  readonly path: string;
  /** Size at which the file is rotated, bytes. @default 4 MiB */
  readonly fileBytesMax?: number;
}

export function auditCommand(command: readonly string[]): string {
  return command.join(" ").slice(0, COMMAND_CHARS_MAX);
}

/** Records all access to running tasks, one JSON object per line. */
export class AuditLog {
  readonly #file: RotatedFile;
  readonly #writes = new SerialQueue({ what: "audit entries", max: WAITING_ENTRIES_MAX });

  constructor({ path, fileBytesMax = FILE_BYTES_MAX }: AuditLogOptions) {
    this.#file = new RotatedFile({ path, bytesMax: fileBytesMax, oldMax: OLD_FILES_MAX });
  }

  /**
   * Writes an entry. Resolves when it is in the file.
   * @throws SwarmError `unavailable` or `exhausted`: the access must not happen if it cannot be recorded
   */
  record(entry: AuditEntry): Promise<void> {
    return this.#writes.run(() => this.#append(`${JSON.stringify(entry)}\n`));
  }

  async #append(line: string): Promise<void> {
    try {
      await this.#file.append(line);
    } catch (error) {
      const text = "the audit log cannot be written, so access to tasks is refused";
      throw unavailable(text, { cause: error });
    }
  }
}
