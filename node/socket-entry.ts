/** Entry point of `skep-docker.service`. systemd starts it with Docker's socket. */
import { SocketRelay } from "../api/socket-relay.ts";
import { systemClock } from "../lib/clock.ts";
import { ENGINE_SOCKET, HANG_NOTES, SYSTEM_SOCKET } from "../contract/default-paths.ts";
import { openLog } from "../lib/log.ts";
import { SystemdWatchdog } from "../lib/systemd-watchdog.ts";

/** The first descriptor that systemd passes, see sd_listen_fds(3). */
const ACTIVATED_FD = 3;

const modules = { clock: systemClock, log: openLog({ format: "text" }) };
SystemdWatchdog.start(process, HANG_NOTES["skep-docker"], modules);
const relay = new SocketRelay({ swarmd: SYSTEM_SOCKET, engine: ENGINE_SOCKET }, modules);
relay.server.listen({ fd: ACTIVATED_FD });
