import type { OpenRepository } from "../../contract/offsite/repository.ts";
import type { Fields } from "../../proto/codec.ts";
import type { AccessInput, AccessOutput, WorkProgress, Team } from "../../proto/generated.ts";
import type { WithStore } from "../store/controller.ts";
import type { Leases } from "../node-work/leases.ts";
import type { NodeCalls } from "../node-work/node-calls.ts";
import type { VolumeRecords } from "./records/volume-records.ts";

export interface DataModules extends WithStore {
  readonly nodes: NodeCalls;
  readonly leases: Leases;
  readonly records: VolumeRecords;
  readonly openRepository: OpenRepository;
  /** Set for the operation of a member, which is limited to what this team owns. */
  readonly team?: Team | undefined;
  /** Set for an operation that may stop replicas although their services fall below `min_available`. */
  readonly isForced?: boolean;
  /** Reads the passphrase of scheduled backups. @default they are not encrypted */
  readonly backupPassphrase?: (() => Promise<string | undefined>) | undefined;
}

export interface Client {
  /** Aborts when the client disconnects, or the leadership ends. */
  readonly signal: AbortSignal;
  /** Its messages after the request. */
  readonly inputs: AsyncIterable<AccessInput>;
  /** Resolves when there is room for more. */
  send(output: AccessOutput): Promise<void>;
  /** Reports progress on a step. Further reports on the same step are throttled. */
  readonly report: (progress: Fields<WorkProgress>) => void;
}

export type Reporter = Pick<Client, "signal" | "report">;

/** Passes the chunks on, and reports after each how many bytes have passed. */
export async function* withProgress(
  chunks: AsyncIterable<Uint8Array>,
  progress: Fields<WorkProgress>,
  { report }: Reporter,
): AsyncIterable<Uint8Array> {
  let doneBytes = 0;
  for await (const chunk of chunks) {
    doneBytes += chunk.length;
    report({ ...progress, doneBytes });
    yield chunk;
  }
}
