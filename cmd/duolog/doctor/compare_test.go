package doctor

import (
	"strings"
	"testing"
)

func TestDoctorComparesMQTTRules(t *testing.T) {
	d := &doctor{nodeSettings: map[int32]map[string]string{1: {"mqtt.topic.rules": "a/#=a"}, 2: {}, 3: {}}}
	d.compareMQTT()
	if len(d.findings) != 1 || !strings.Contains(d.findings[0].Message, `"a/#=a" on node 1`) {
		t.Errorf("findings are %+v, want one about the differing rules", d.findings)
	}
}

func TestDoctorComparesSecuritySettings(t *testing.T) {
	d := doctor{nodeSettings: map[int32]map[string]string{
		1: {"super.users": "User:a;User:b", "authenticationEnabled": "true"},
		2: {"super.users": "User:b; User:a", "authenticationEnabled": "false"},
	}}
	d.compareSecurity()
	if len(d.findings) != 1 || !strings.Contains(d.findings[0].Message, `"false" on node 2, "true" on node 1`) {
		t.Errorf("findings are %+v, want one about the differing setting", d.findings)
	}
}
