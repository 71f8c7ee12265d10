import { hostPortText, type HostPort } from "../../lib/host-port.ts";
import { shellWord } from "../../lib/words.ts";
import type { Host } from "./host.ts";

const CONNECT_SECONDS_MAX = 5;

/**
 * Why `from` cannot open a TCP connection to `to`: a program's message, then the line `exit STATUS`, which is 124 after a
 * timeout. Empty if it can, or if it has neither `bash` nor `docker` to try it with.
 */
export function connectFailure(from: Pick<Host, "run">, to: HostPort): Promise<string> {
  const byBash = `bash --norc -c ': <"/dev/tcp/$0/${to.port}"' ${shellWord(to.host)}`;
  const byDocker = `docker -H ${shellWord(`tcp://${hostPortText(to)}`)} system dial-stdio`;
  return from.run(`
    if command -v bash >/dev/null; then set -- ${byBash}
    elif command -v docker >/dev/null; then set -- ${byDocker}
    else exit 0; fi
    unset DOCKER_TLS DOCKER_TLS_VERIFY
    said=$(timeout ${CONNECT_SECONDS_MAX} "$@" 2>&1 </dev/null) || printf '%s\\nexit %s' "$said" $?`);
}
