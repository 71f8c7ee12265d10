# Volumes on file servers, and every other kind of mount.
services:
  files:
    image: example/files:1
    volumes:
      - nfs:/nfs
      - smb:/smb:ro
      - { type: volume, source: nfs, target: /part, volume: { nocopy: true, subpath: part/one } }
      - { type: tmpfs, target: /cache, tmpfs: { size: 67108864 } }
      - { type: tmpfs, target: /plain }
      - {
          type: bind,
          source: ./files,
          target: /here,
          read_only: true,
          bind: { propagation: rslave },
        }
      - { type: volume, target: /unnamed }
      - /also/unnamed
      - ./files:/there
      - /srv/media:/media:ro
    read_only: true
volumes:
  nfs:
    driver: local
    driver_opts: { type: nfs4, o: "addr=nfs.example.com,rw,nfsvers=4", device: ":/export" }
  smb:
    driver_opts: { type: cifs, o: "username=u,password=p", device: //server/share }
    labels: { backup: "no" }
