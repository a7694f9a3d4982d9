# Runs as root on a new machine with systemd, where /packages has an earlier package and the ones
# to test. Each command must succeed.
set -euxo pipefail

ready() {
  timeout 60 sh -c 'until postern status --ready 2>/dev/null; do sleep 0.2; done' || { journalctl -u 'postern-*' && false; }
}

# Only the data may stay.
removed() {
  test "$(systemctl is-active postern-server postern-edge postern-dns | sort -u)" = inactive
  left=$(find / -xdev -path /packages -prune -o -name '*postern*' -print | sort | tr '\n' ' ')
  test "$left" = "/var/lib/postern /var/lib/private/postern "
}

: an earlier version, and a cluster with settings of its own
dpkg -i /packages/earlier.deb
echo 'dns-profile: aws' >>/etc/postern/server.yaml
systemctl enable --now postern-server postern-edge postern-dns
ready
# The journal names the file of the root key, and does not contain the key.
credentials=$(mktemp)
mv "$(journalctl -o cat -u postern-server | grep -o '/\S*/root-credentials')" "$credentials"
secret=$(sed -n 's/^aws_secret_access_key *= *//p' "$credentials")
test "$(journalctl | grep -cF -- "${secret:?}")" = 0
export AWS_SHARED_CREDENTIALS_FILE="$credentials" AWS_DEFAULT_REGION=us-west-2
before=$(systemctl show -P MainPID postern-server)

: an upgrade restarts nothing, and keeps settings and data
dpkg -i /packages/postern.deb
test "$(systemctl show -P MainPID postern-server)" = "$before"
systemctl restart postern-server postern-edge postern-dns
ready
postern status | grep 'dns profile aws'

: a user without privileges, in another folder
(cd /tmp && setpriv --reuid 1000 --regid 1000 --clear-groups postern demo | grep 'checks passed')

dpkg --purge postern
removed

: the same data with the package for Red Hat, whose dependencies dpkg has
rpm --install --nodeps /packages/postern.rpm
cmp /packages/THIRD_PARTY_NOTICES /usr/share/doc/postern/THIRD_PARTY_NOTICES
systemctl enable --now postern-server
ready
rpm --erase postern
removed
