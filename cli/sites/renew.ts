import { send, type Api } from "../../client/api.ts";
import { sleep } from "../../lib/clock.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { boolFlag } from "../flags/option.ts";
import { printable } from "../render/printable.ts";

const POLL_MS = 500;
/** The wait ends when no renewal has finished for this long. The leader allows each ACME order two minutes. */
const STALL_MS = 180_000;

/** Prints each name whose new certificate is served. Returns a line for each of the others. */
async function watchRenewals(
  api: Api,
  names: readonly string[],
  { out, clock, signal }: Context,
): Promise<readonly string[]> {
  const open = new Set(names);
  const failures: string[] = [];
  let endMs = clock.monotonic() + STALL_MS;
  for (;;) {
    const renewals = await send(api, "GET /skep/v1/renewals");
    for (const name of open) {
      const renewal = renewals.find(({ Name }) => Name === name);
      if (renewal?.State === "pending") continue;
      if (renewal?.State === "done")
        out.write(`${name} has a new certificate, until ${renewal.ExpiresAt?.split("T")[0]}\n`);
      else failures.push(`${name}: ${printable(renewal?.Error ?? "its site is gone")}`);
      open.delete(name);
      endMs = clock.monotonic() + STALL_MS;
    }
    if (open.size === 0 || clock.monotonic() >= endMs) break;
    await sleep(clock, POLL_MS, signal);
  }
  const late = `no new certificate is served after ${STALL_MS / 60_000} minutes`;
  return [...failures, ...[...open].map((name) => `${name}: ${late}`)];
}

export function addRenew(command: SwarmCommand, context: Context): void {
  command
    .description("Get new certificates with new keys now, for these names or all")
    .argument("[NAME...]")
    .addOption(boolFlag("d,detach", "Exit immediately instead of waiting for the certificates"))
    .action(async (names: readonly string[], { detach }: { readonly detach?: boolean }) => {
      const api = await apiOf(command, context);
      const body = { Names: names };
      const { Names, Skipped } = await send(api, "POST /skep/v1/renewals", { body });
      for (const text of Skipped) context.err.write(`${printable(text)}\n`);
      context.err.write(`Renewing ${Names.join(", ")}\n`);
      const failures = detach ? [] : await watchRenewals(api, Names, context);
      if (failures.length > 0)
        throw failedPrecondition(
          `not renewed:\n  ${failures.join("\n  ")}\nThe swarm keeps trying. Next: swarm proxy ls`,
        );
    });
}
