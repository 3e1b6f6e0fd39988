package main

import "net"

func listen(udp bool, address, name string) error {
	if udp {
		conn, err := net.ListenPacket("udp", address)
		if err != nil {
			return err
		}
		return serveUDP(conn, name)
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	return serveTCP(listener, name)
}

// serveTCP says its name to all who connect.
func serveTCP(listener net.Listener, name string) error {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		_, _ = conn.Write([]byte(name))
		conn.Close()
	}
}

// serveUDP answers each packet with its name.
func serveUDP(conn net.PacketConn, name string) error {
	var buffer [16]byte
	for {
		_, client, err := conn.ReadFrom(buffer[:])
		if err != nil {
			return err
		}
		_, _ = conn.WriteTo([]byte(name), client)
	}
}
