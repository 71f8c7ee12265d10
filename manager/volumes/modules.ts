import type { OpenRepository } from "../../contract/offsite/repository.ts";
import type { Team } from "../../proto/generated.ts";
import type { Leases } from "../node-work/leases.ts";
import type { WithNodes } from "../node-work/node-calls.ts";
import type { VolumeRecords } from "./records/volume-records.ts";

export interface DataModules extends WithNodes {
  readonly leases: Leases;
  readonly records: VolumeRecords;
  readonly openRepository: OpenRepository;
  /** Set if a team's member has requested the operation, which is then limited to what this team owns. */
  readonly team?: Team | undefined;
  /** Set for an operation that may stop replicas although their services fall below `min_available`. */
  readonly isForced?: boolean;
  /** Reads the passphrase of scheduled backups. @default they are not encrypted */
  readonly backupPassphrase?: (() => Promise<string | undefined>) | undefined;
}
