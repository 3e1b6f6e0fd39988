package dev

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/forward"
	"github.com/musterhq/muster/internal/linux/netlist"
)

// bridgesOf lists the bridges of the named cluster.
func bridgesOf(name string) ([]netlink.Link, error) {
	links, err := netlist.Links()
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	return slices.DeleteFunc(links, func(l netlink.Link) bool { return l.Attrs().Alias != aliasPrefix+name }), nil
}

// removeNetwork removes a cluster's bridges and firewall rules by name, because its state file may be lost.
func removeNetwork(name string) error {
	bridges, err := bridgesOf(name)
	if err != nil {
		return err
	}
	for _, link := range bridges {
		bridge := link.Attrs().Name
		if err := errors.Join(removeTable(tableName(bridge)), forward.Remove(context.Background(), forwardChain(bridge))); err != nil {
			return err
		}
		if index, err := strconv.Atoi(strings.TrimPrefix(bridge, "muster-dev")); err == nil {
			if err := removeVeths("md" + strconv.Itoa(index) + "-"); err != nil {
				return err
			}
		}
		if err := netlink.LinkDel(link); err != nil {
			return fmt.Errorf("remove bridge %s: %w", bridge, err)
		}
	}
	return nil
}

func removeVeths(prefix string) error {
	links, err := netlist.Links()
	if err != nil {
		return fmt.Errorf("list links: %w", err)
	}
	for _, link := range links {
		if !strings.HasPrefix(link.Attrs().Name, prefix) {
			continue
		}
		if err := netlink.LinkDel(link); err != nil && !errors.As(err, &netlink.LinkNotFoundError{}) && !errors.Is(err, unix.ENODEV) {
			return fmt.Errorf("remove veth %s: %w", link.Attrs().Name, err)
		}
	}
	return nil
}

func removeTable(name string) error {
	conn, err := nftables.New()
	if err != nil {
		return fmt.Errorf("nftables: %w", err)
	}
	tables, err := conn.ListTablesOfFamily(nftables.TableFamilyIPv4)
	if err != nil {
		return fmt.Errorf("list nftables tables: %w", err)
	}
	for _, table := range tables {
		if table.Name == name {
			conn.DelTable(table)
			if err := conn.Flush(); err != nil {
				return fmt.Errorf("remove nftables table %s: %w", name, err)
			}
		}
	}
	return nil
}
