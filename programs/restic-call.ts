/** How restic is told where the repository is, and how to get in. */
import { homedir } from "node:os";
import type { RepositoryAccess } from "../contract/offsite/repository.ts";

export interface ResticCall {
  /** They name files, and hold no secret. */
  readonly flags: readonly string[];
  readonly env: NodeJS.ProcessEnv;
}

/** Before 0.16.1, restic takes the login of a REST server only from the address. That is in its environment too. */
function withLogin({ repository, env }: RepositoryAccess): string {
  const { RESTIC_REST_USERNAME: name, RESTIC_REST_PASSWORD: password = "" } = env;
  if (name === undefined && password === "") return repository;
  return repository.replace(
    /^(rest:https?:\/\/)(?:([^/@]*)@)?/,
    (_, scheme: string, own: string | undefined) =>
      `${scheme}${own ?? encodeURIComponent(name ?? "")}:${encodeURIComponent(password)}@`,
  );
}

export function callFor(access: RepositoryAccess): ResticCall {
  // Before 0.16, restic does not know these variables.
  const { RESTIC_CACERT: roots, RESTIC_TLS_CLIENT_CERT: own, ...others } = access.env;
  const flags = [
    ...(roots ? [`--cacert=${roots}`] : []),
    ...(own ? [`--tls-client-cert=${own}`] : []),
  ];
  const env = {
    ...others,
    PATH: process.env["PATH"],
    // For its cache, which is encrypted, and for the keys of ssh.
    HOME: homedir(),
    RESTIC_REPOSITORY: withLogin(access),
    RESTIC_PASSWORD: access.password,
  };
  return { flags, env };
}
