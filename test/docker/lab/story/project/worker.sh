# Gives each upload a thumbnail, which is a second link to it.
cd /uploads/files || exit
while sleep 1; do
  for name in *; do [ -e "../thumbnails/$name" ] || ln "$name" ../thumbnails; done
done
