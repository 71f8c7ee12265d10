import type { Machine } from "./machine.ts";

/** Machines reach no mirror, so the package is first put together again from its files, in a local repository. */
const REMOVE = `set -e; mkdir -p /srv/repository/tree/DEBIAN; cd /srv/repository
  dpkg --listfiles libatomic1 | grep '/libatomic\\.so' | xargs cp -a --parents -t tree
  dpkg --status libatomic1 | grep -E '^(Package|Version|Architecture|Maintainer|Description):' >tree/DEBIAN/control
  echo activate-noawait ldconfig >tree/DEBIAN/triggers
  dpkg-deb --build tree libatomic1.deb
  { cat tree/DEBIAN/control; echo Filename: libatomic1.deb; stat -c 'Size: %s' libatomic1.deb
    echo "SHA256: $(sha256sum <libatomic1.deb | cut -d' ' -f1)"; } >Packages
  echo 'deb [trusted=yes] file:/srv/repository ./' >/etc/apt/sources.list
  apt-get update
  dpkg --purge libatomic1`;

/** Removes the library that Node.js needs and minimal servers lack. `apt install libatomic1` brings it back. */
export async function removeLibatomic(machine: Machine): Promise<void> {
  await machine.run(REMOVE);
}
