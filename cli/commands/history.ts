import type { ChangesQuery } from "../../contract/api/request-types.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { boolFlag, choiceFlag, textFlag, uintFlag } from "../flags/option.ts";
import { listOutputFlag } from "../flags/output.ts";
import { sinceSeconds } from "../flags/since.ts";
import { CHANGE_LISTING, changeRows, proofText } from "../render/change-rows.ts";
import { renderListing, type ListOptions } from "../render/listing.ts";
import { send } from "../../client/api.ts";

/** Kinds of objects that users change. */
const KINDS = [
  "access-token",
  "cluster",
  "config",
  "join-token",
  "network",
  "node",
  "receiver",
  "role-binding",
  "secret",
  "service",
  "team",
  "volume",
];

/** Number of changes shown by default. */
const LIMIT = 100;

type HistoryFlags = ListOptions & ChangesQuery;

export function addHistory(command: SwarmCommand, context: Context): void {
  command
    .addOptions(
      textFlag("format", "'table', 'table TEMPLATE', 'json', or a Go template for each"),
      choiceFlag("kind", "Only changes of one kind of object", KINDS),
      uintFlag("limit", `Number of changes to show, counted from the newest (default ${LIMIT})`),
      textFlag("name", "Only changes of the object with this name or ID"),
      textFlag(
        "since",
        "Only changes since a timestamp (2013-01-02T13:23:37Z) or a relative time (42m)",
      ),
      listOutputFlag(),
      boolFlag("verify", "Check this manager's record instead of showing it").conflicts([
        "format",
        "kind",
        "limit",
        "name",
        "output",
        "since",
      ]),
    )
    .action(async (flags: HistoryFlags) => {
      const { kind, name, since, limit = LIMIT, verify } = flags;
      const api = await apiOf(command, context);
      const now = context.clock.now();
      const query = {
        kind,
        name,
        since: since === undefined ? undefined : sinceSeconds(since, now),
        limit: verify ? 1 : limit,
        verify,
      };
      const { Changes, Proof } = await send(api, "GET /skep/v1/changes", { query });
      if (!Proof) context.out.write(renderListing(CHANGE_LISTING, changeRows(Changes, now), flags));
      else if (Proof.Broken === "") context.out.write(proofText(Proof));
      else
        throw failedPrecondition(
          `the record of this manager was changed: ${Proof.Broken}. The records of others show ` +
            "what was there: 'swarm -H HOST history'",
          { details: { reason: "record-altered" } },
        );
    });
}
