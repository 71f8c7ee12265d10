/**
 * The network driver enters containers through the namespaces that the Docker Engine mounts below /run. It does not see
 * those of an engine in a private mount namespace, such as Ubuntu's snap.
 */

/**
 * A script for root that prints `private` if the engines in its network namespace have a private mount namespace. It
 * prints nothing otherwise, if it finds no engine, or if the mounts propagate (mount_namespaces(7)).
 */
export const PRIVATE_MOUNTS_SCRIPT = String.raw`(
  set +e; exec 2>/dev/null; found=
  same() { [ "$(readlink /proc/$pid/ns/$1)" = "$(readlink /proc/$2/ns/$1)" ]; }
  for pid in $(grep -lx dockerd /proc/[0-9]*/comm | cut -d/ -f3); do
    same net self || continue
    if same mnt self || same mnt 1; then exit 0; fi
    mount=$(grep -E '^([^ ]+ ){4}/(run(/docker(/netns)?)?)? ' /proc/$pid/mountinfo | sort -s -k5,5 | tail -n 1)
    [ -n "$mount" ] || continue
    group=$(echo "$mount" | sed -nE 's/.* shared:([0-9]+) .*/\1/p')
    if grep -qE " (shared|master|propagate_from):$group " /proc/self/mountinfo; then exit 0; fi
    found=private
  done
  printf %s "$found"
)`;

export const PRIVATE_MOUNTS = "the Docker Engine runs in a private mount namespace";

export const PRIVATE_MOUNTS_EFFECT = "its containers cannot use overlays or the routing mesh";

/** A command that shows which of the usual causes applies. */
export const PRIVATE_MOUNTS_COMMAND = "snap list docker; systemctl cat docker";

export const PRIVATE_MOUNTS_REMEDY =
  "replace Ubuntu's snap with the package docker.io or docker-ce, or remove options such as PrivateMounts and PrivateTmp from docker.service";
