/** How restic is told where the repository is, and how to get in. */
import { homedir } from "node:os";
import type { RepositoryAccess } from "../contract/offsite/repository.ts";

export interface ResticCall {
  /** They name files, and hold no secret. */
  readonly flags: readonly string[];
  readonly env: NodeJS.ProcessEnv;
}

/**
 * The repository's address with the REST server's login in it: before 0.16.1, restic takes the login only from there.
 * The address is passed in the environment too, so the password stays off the command line.
 */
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
  // Pass these two variables as flags, because restic before 0.16 does not know them.
  const { RESTIC_CACERT: roots, RESTIC_TLS_CLIENT_CERT: own, ...others } = access.env;
  const flags = [
    ...(roots ? [`--cacert=${roots}`] : []),
    ...(own ? [`--tls-client-cert=${own}`] : []),
  ];
  const env = {
    ...others,
    PATH: process.env["PATH"],
    // Restic needs `HOME` for its cache, which is encrypted, and for the keys of ssh.
    HOME: homedir(),
    RESTIC_REPOSITORY: withLogin(access),
    RESTIC_PASSWORD: access.password,
  };
  return { flags, env };
}
