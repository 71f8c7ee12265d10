# The directories are made only along with the table. So this fails if it gets another copy of the uploads, or an empty database.
set -e
until psql -c 'select 1'; do sleep 1; done
if ! psql -c 'select count(*) from orders'; then
  mkdir /uploads/new /uploads/files /uploads/thumbnails
  psql -c 'create table orders (n int primary key)'
fi
test -d /uploads/files
