package search

import (
	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/controlplane/cluster"
)

// auditedTransport shows a process's requests, and the responses of its peers, to their auditors.
type auditedTransport struct {
	cluster.RaftTransport
	sender *auditor
}

func (a *auditor) wrapTransport(inner cluster.RaftTransport, requests chan<- raft.RPC) cluster.RaftTransport {
	a.world.group.Go(func() { a.askForSecondVote(requests) })
	return auditedTransport{inner, a}
}

// responder returns the auditor of the process that has sent a response. A new process at the address would have reset
// the connection.
func (t auditedTransport) responder(header raft.RPCHeader) *auditor {
	return t.sender.world.auditors[string(header.Addr)]
}

func (t auditedTransport) RequestVote(
	id raft.ServerID, to raft.ServerAddress, request *raft.RequestVoteRequest, response *raft.RequestVoteResponse,
) error {
	err := t.RaftTransport.RequestVote(id, to, request, response)
	if err == nil && response.Granted {
		t.sender.audit(func() { t.responder(response.RPCHeader).checkVote(request.Term, t.sender.machine.address) })
	}
	return err
}

func (t auditedTransport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
) error {
	t.sender.audit(func() { t.sender.checkLeader(request.Term) })
	err := t.RaftTransport.AppendEntries(id, to, request, response)
	if err == nil && response.Success {
		t.sender.audit(func() { t.responder(response.RPCHeader).checkAccepted(request) })
	}
	return err
}

// askForSecondVote gives a restarted node the late request of a rival in the last election in which the node voted. Faults
// alone rarely restart a node between two such requests. A correct node refuses, and changes nothing.
func (a *auditor) askForSecondVote(requests chan<- raft.RPC) {
	const rival = "a rival"
	var voteTerm, announcedTerm uint64
	a.audit(func() {
		voteTerm = a.lastVoteTerm
		announcedTerm = a.announcedTerm
	})
	if announcedTerm == 0 {
		return
	}
	// Neither the node's log nor its leader is a reason to refuse this request.
	request := &raft.RequestVoteRequest{
		RPCHeader:          raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, Addr: []byte(rival)},
		Term:               voteTerm,
		LastLogTerm:        voteTerm + 1,
		LeadershipTransfer: true,
	}
	responses := make(chan raft.RPCResponse, 1)
	select {
	case requests <- raft.RPC{Command: request, RespChan: responses}:
	case <-a.process.exited:
		return
	}
	response := (<-responses).Response.(*raft.RequestVoteResponse)
	a.audit(func() {
		if response.Term < announcedTerm {
			a.world.fail(risingTerms, "%v was in term %d, but restarts in term %d", a.machine, announcedTerm, response.Term)
		}
		if response.Granted {
			a.checkVote(voteTerm, rival)
		}
	})
}
