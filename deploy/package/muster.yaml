# What the services muster, muster-server and muster-agent run with. Each key is a flag of
# the command that the service runs; `muster start --help` (server, agent) lists them.
# After a change: systemctl restart muster

# The address that others reach this machine at, where it has several (muster-agent: node-ip).
#advertise-address: 10.0.0.1

# To join a cluster: the token that `muster token create` printed there, with `--role server` for a
# server. Muster removes the token after the join.
#join: TOKEN

#node-labels:
#  zone: a
