/** What `swarm node reboot` does on a machine. */
import { failedPrecondition, isSwarmError, messageOf } from "../../lib/errors.ts";
import { shellWord } from "../../lib/words.ts";
import type { Host } from "./host.ts";

/** Changes with every boot of a Linux machine. */
export const BOOT_ID_FILE = "/proc/sys/kernel/random/boot_id";

const RUN_LOCK = "/run/skep-run.lock";
const RUN_LOG = "/var/log/skep-run.log";

/** logind may delay a shutdown for inhibitors, before systemd's state shows it. */
const BOOT_SCRIPT = `
  cat ${BOOT_ID_FILE}
  if [ "$(systemctl is-system-running)" = stopping ] || busctl --auto-start=no get-property org.freedesktop.login1 \\
    /org/freedesktop/login1 org.freedesktop.login1.Manager PreparingForShutdown 2>/dev/null | grep -q true
  then echo "it is shutting down"
  elif ! flock -n ${RUN_LOCK} true; then echo "the command of an earlier --run has not ended. Next: tail ${RUN_LOG}, there"
  fi`;

/**
 * Prints `yes`, `no`, or why it cannot tell and the next step. Debian's kernels create the file only if unattended-upgrades is installed,
 * so their files are compared with the start of process 1. zypper has an exit code for a reboot. dnf has none of its own: it
 * also exits with 1 if it lacks the subcommand.
 */
const REQUIRED_SCRIPT = `
  if [ -e /run/reboot-required ]; then echo yes
  elif [ -e /etc/debian_version ]; then
    booted=$(( $(sed -n 's/^btime //p' /proc/stat) + $(cut -d ' ' -f 22 /proc/1/stat) / $(getconf CLK_TCK) ))
    kernels=$([ ! -d /boot ] || find /boot -maxdepth 1 -name 'vmlinu*' -newerct "@$booted")
    if [ -n "$kernels" ]; then echo yes; else echo no; fi
  elif grep -qs '^ID.*suse' /etc/os-release; then
    code=0; said=$(zypper needs-rebooting 2>&1) || code=$?
    case $code in 0) echo no ;; 102) echo yes ;; *) echo "zypper needs-rebooting fails ($said). Next: repair zypper" ;; esac
  else
    tool=$(command -v needs-restarting || echo dnf needs-restarting)
    if said=$(LC_ALL=C $tool -r 2>&1); then echo no
    elif echo "$said" | grep -q 'Reboot is required'; then echo yes
    else echo "needs-restarting fails ($(echo "$said" | tail -n 3)). Next: dnf install dnf-plugins-core"; fi
  fi`;

/** The id of the machine's boot, and what it is busy with; that is empty if nothing. */
export async function readBoot(
  host: Host,
): Promise<{ readonly id: string; readonly busy: string }> {
  const [id = "", busy = ""] = (await host.run(BOOT_SCRIPT)).split("\n");
  return { id, busy };
}

/** Whether the machine's updates need a reboot. Throws `failed-precondition` if it cannot tell. */
export async function isRebootRequired(host: Host): Promise<boolean> {
  const said = (await host.run(REQUIRED_SCRIPT)).trim();
  if (said === "yes" || said === "no") return said === "yes";
  throw failedPrecondition(
    `it cannot tell whether a reboot is required: ${said}, or leave out --if-required`,
  );
}

/**
 * Runs the user's command as root. It writes to a file and ignores hangups, so that a lost connection does not end a
 * package manager halfway, and a daemon that it starts does not keep the connection open.
 */
export async function runUserCommand(
  host: Host,
  command: string,
  onLine: (line: string) => void,
): Promise<void> {
  const script = `
    trap '' HUP INT
    exec 9>${RUN_LOCK}; flock 9
    install -m 600 /dev/null ${RUN_LOG}
    sh -c ${shellWord(command)} </dev/null >${RUN_LOG} 2>&1 9>&- &
    pid=$!
    tail -n +1 -f --pid=$pid ${RUN_LOG} 9>&- || true
    wait $pid || { echo "exit status $?" >&2; exit 1; }`;
  await host.follow(script, onLine).catch((cause: unknown) => {
    const text = `the command of --run has failed: ${messageOf(cause)}. Next: tail ${RUN_LOG}, there`;
    throw isSwarmError(cause, "cancelled") ? cause : failedPrecondition(text);
  });
}

/** Tells the machine to reboot. Throws `failed-precondition` if systemd refuses. */
export async function startReboot(host: Host): Promise<void> {
  const script = `said=$(systemctl reboot 2>&1) || echo "systemctl reboot has failed: $said"`;
  // The shutdown may end the connection before the answer. The boot id tells later whether it has happened.
  const refusal = await host.run(script).catch(() => "");
  if (refusal !== "") throw failedPrecondition(refusal.trim());
}
