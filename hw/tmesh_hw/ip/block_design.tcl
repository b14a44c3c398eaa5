# Builds @name@.bit and @name@.hwh for PYNQ, beside this script:
#
#     vivado -mode batch -source @name@.tcl -tclargs [MHZ [BOARD]]
#
# MHZ is the rate of relax_clk. BOARD is a part of a board's name, as get_board_parts lists it.
# This script has never run in Vivado, and no tool has timed the default clock.

set name @name@
set bits @bits@
set clock_ratio @ratio@
set relax_mhz [expr {$argc > 0 ? [lindex $argv 0] : @mhz@}]
set board_name [expr {$argc > 1 ? [lindex $argv 1] : "@board@"}]
set folder [file dirname [file normalize [info script]]]
set project $folder/${name}_project

proc configure {cell settings} {
    foreach {key value} $settings {lappend properties CONFIG.$key $value}
    set_property -dict $properties [get_bd_cells $cell]
}
proc add_ip {cell type {settings {}}} {
    create_bd_cell -type ip -vlnv xilinx.com:ip:$type $cell
    if {[llength $settings]} {configure $cell $settings}
}
proc connect_pins {source args} {
    foreach sink $args {connect_bd_net [get_bd_pins $source] [get_bd_pins $sink]}
}
proc connect_bus {manager subordinate} {
    connect_bd_intf_net [get_bd_intf_pins $manager] [get_bd_intf_pins $subordinate]
}

# PYNQ applies this design's clock dividers to the PLLs as they booted, so it needs the board's preset.
set board [lindex [get_board_parts -quiet -latest_file_version *$board_name*] 0]
if {$board eq ""} {error "Vivado lacks the board files of $board_name"}
set part [get_property PART_NAME $board]
create_project -force soc $project -part $part
set_property board_part $board [current_project]
add_files -norecurse [list $folder/$name.v]
update_compile_order -fileset sources_1
create_bd_design system

if {[string match xc7z* $part]} {
    add_ip ps processing_system7
    apply_bd_automation -rule xilinx.com:bd_rule:processing_system7 \
        -config {make_external "FIXED_IO, DDR" apply_board_preset 1} [get_bd_cells ps]
    configure ps {PCW_USE_M_AXI_GP0 1 PCW_USE_S_AXI_HP0 1 PCW_FPGA0_PERIPHERAL_FREQMHZ 100}
    array set ps {
        clock FCLK_CLK0  control M_AXI_GP0  control_clock M_AXI_GP0_ACLK
        reset FCLK_RESET0_N  memory S_AXI_HP0  memory_clock S_AXI_HP0_ACLK  address_bits 32
    }
} else {
    add_ip ps zynq_ultra_ps_e
    apply_bd_automation -rule xilinx.com:bd_rule:zynq_ultra_ps_e \
        -config {apply_board_preset 1} [get_bd_cells ps]
    configure ps {
        PSU__USE__M_AXI_GP0 1 PSU__USE__M_AXI_GP1 0 PSU__USE__M_AXI_GP2 0 PSU__USE__S_AXI_GP2 1
        PSU__CRL_APB__PL0_REF_CTRL__FREQMHZ 100
    }
    array set ps {
        clock pl_clk0  control M_AXI_HPM0_FPD  control_clock maxihpm0_fpd_aclk
        reset pl_resetn0  memory S_AXI_HP0_FPD  memory_clock saxihp0_fpd_aclk  address_bits 64
    }
}

# The host looks for the cells `engine` and `dma` by these names.
create_bd_cell -type module -reference $name engine
add_ip dma axi_dma "
    c_include_sg 0 c_sg_include_stscntrl_strm 0 c_sg_length_width 26 c_addr_width $ps(address_bits)
    c_include_mm2s 1 c_m_axi_mm2s_data_width $bits c_m_axis_mm2s_tdata_width $bits
    c_include_s2mm 1 c_m_axi_s2mm_data_width $bits c_mm2s_burst_size 64 c_s2mm_burst_size 64"
# One MMCM makes both clocks, so Vivado times the paths between them without further constraints.
add_ip clocks clk_wiz "
    PRIM_SOURCE No_buffer USE_RESET false CLKOUT1_REQUESTED_OUT_FREQ $relax_mhz
    CLKOUT2_USED true CLKOUT2_REQUESTED_OUT_FREQ [expr {double($relax_mhz) / $clock_ratio}]"
add_ip resets proc_sys_reset
add_ip control smartconnect {NUM_SI 1 NUM_MI 2}
add_ip memory smartconnect {NUM_SI 2 NUM_MI 1}

connect_bus ps/$ps(control) control/S00_AXI
connect_bus control/M00_AXI dma/S_AXI_LITE
connect_bus control/M01_AXI engine/s_axil
connect_bus dma/M_AXI_MM2S memory/S00_AXI
connect_bus dma/M_AXI_S2MM memory/S01_AXI
connect_bus memory/M00_AXI ps/$ps(memory)
connect_bus dma/M_AXIS_MM2S engine/s_axis
connect_bus engine/m_axis dma/S_AXIS_S2MM

connect_pins ps/$ps(clock) clocks/clk_in1
connect_pins clocks/clk_out1 engine/relax_clk
connect_pins clocks/clk_out2 engine/aclk resets/slowest_sync_clk control/aclk memory/aclk \
    dma/s_axi_lite_aclk dma/m_axi_mm2s_aclk dma/m_axi_s2mm_aclk \
    ps/$ps(control_clock) ps/$ps(memory_clock)
connect_pins ps/$ps(reset) resets/ext_reset_in
connect_pins clocks/locked resets/dcm_locked
connect_pins resets/peripheral_aresetn control/aresetn memory/aresetn dma/axi_resetn
# After a failed transfer the host resets the DMA, which resets the engine too.
connect_pins dma/mm2s_prmry_reset_out_n engine/aresetn

assign_bd_address
validate_bd_design
save_bd_design
add_files -norecurse [make_wrapper -files [get_files system.bd] -top]
set_property top system_wrapper [current_fileset]
launch_runs impl_1 -to_step write_bitstream -jobs 4
wait_on_run impl_1

if {[get_property PROGRESS [get_runs impl_1]] ne "100%"} {error "the build failed; see $project"}
foreach slack {STATS.WNS STATS.WHS} {
    if {[get_property $slack [get_runs impl_1]] < 0} {error "the design misses $relax_mhz MHz"}
}
file copy -force $project/soc.runs/impl_1/system_wrapper.bit $folder/$name.bit
file copy -force $project/soc.gen/sources_1/bd/system/hw_handoff/system.hwh $folder/$name.hwh
