/** The part of `swarm proxy enable` that concerns the account at the certificate authority. */
import { send } from "../../client/api.ts";
import type { Work } from "../../client/work.ts";
import type {
  AccountBinding,
  ProxyRequest,
  ProxySettings,
} from "../../contract/sites/site-types.ts";
import { failedPrecondition, invalid } from "../../lib/errors.ts";
import { textOf } from "../../lib/text-file.ts";
import type { Context } from "../context.ts";
import { printable } from "../render/printable.ts";

export const LETS_ENCRYPT = "https://acme-v02.api.letsencrypt.org/directory";

export interface BindingFlags {
  readonly acmeEabId?: string;
  readonly acmeEabKeyFile?: string;
}

/** The ACME external account binding that the flags give. Undefined without them, which keeps the present binding. */
export async function bindingOf(
  { acmeEabId: ID, acmeEabKeyFile: file }: BindingFlags,
  { ACMEDirectory }: ProxySettings,
  { readFile }: Context,
): Promise<AccountBinding | undefined> {
  if (!ID && file === undefined) return ID === undefined ? undefined : { ID };
  if (!ID || !file) throw invalid("--acme-eab-id and --acme-eab-key-file need each other");
  if (!ACMEDirectory || ACMEDirectory === LETS_ENCRYPT)
    throw invalid("--acme-eab-id needs the --acme-directory of the authority that has issued it");
  return { ID, Key: textOf(await readFile(file), file).trim() };
}

/**
 * Fails if the certificate authority refuses the ACME account. Otherwise that would show only when the first
 * certificate is ordered.
 */
export async function checkAccount(
  { api, onWarning }: Work,
  { ACMEDirectory, Email }: ProxyRequest,
): Promise<void> {
  // Without an email address, Let's Encrypt has nothing to refuse. So it is not contacted for a swarm that may serve no
  // domain yet.
  if (!ACMEDirectory || (ACMEDirectory === LETS_ENCRYPT && !Email)) return;
  const check = await send(api, "POST /skep/v1/proxy/account");
  const { host } = new URL(ACMEDirectory);
  if (check.State === "unknown")
    onWarning(`The account at ${host} could not be checked: ${check.Error}`);
  if (check.State === "refused")
    throw failedPrecondition(
      `the proxy is enabled, but ${host} will issue no certificate: ${printable(check.Error ?? "")}\n` +
        "Next: swarm proxy enable, with another --email, --acme-directory, or --acme-eab-id and --acme-eab-key-file",
    );
}
