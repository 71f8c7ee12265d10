import { send } from "../../../client/api.ts";
import { byTime } from "../../../contract/views/by-time.ts";
import { operationText } from "../../../contract/views/data-operation.ts";
import { ago } from "../../../lib/ago.ts";
import type { DataOperation } from "../../../contract/api/data-types.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { addFormatFlags } from "../../flags/list.ts";
import {
  OBJECT,
  renderListing,
  type Listing,
  type ListOptions,
  type Row,
} from "../../render/listing.ts";

const LISTING: Listing<DataOperation> = {
  table: "{{.Kind}}\t{{.Subject}}\t{{.CreatedSince}}\t{{.Phase}}\t{{.Attempts}}\t{{.Details}}",
  headers: {
    ID: "ID",
    Kind: "KIND",
    Subject: "OF",
    CreatedSince: "CREATED",
    Phase: "PHASE",
    Attempts: "ATTEMPTS",
    Details: "DETAILS",
  },
  quiet: "{{.ID}}",
};

function rowOf(operation: DataOperation, nowMs: number): Row {
  const { ID, Kind, Subject, Phase, Attempts, CreatedAt, Error: error, Warning } = operation;
  const state = Phase === "running" || Phase === "waiting" ? operationText(operation, nowMs) : "";
  const details = [state, Phase === "running" ? "" : (error ?? Warning)].filter(Boolean).join(": ");
  return {
    [OBJECT]: operation,
    ID,
    Kind,
    Subject,
    CreatedSince: ago(CreatedAt, nowMs),
    Phase,
    Attempts: String(Attempts),
    Details: details.replaceAll(/\s+/g, " "),
  };
}

export function addVolumeOperations(command: SwarmCommand, context: Context): void {
  addFormatFlags(command, "Only display IDs").action(async (flags: ListOptions) => {
    const operations = await send(await apiOf(command, context), "GET /skep/v1/volume-operations");
    const rows = operations
      .toSorted((a, b) => byTime(a.CreatedAt, b.CreatedAt))
      .map((one) => rowOf(one, context.clock.now()));
    context.out.write(renderListing(LISTING, rows, flags));
  });
}
